//go:build browser

package robustness

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

const typedQuery = `document.querySelector("[name=query]")?.value`

// input is like fill for a field whose text the page controls, and would restore without an event.
func (page *tab) input(selector, text string) {
	page.t.Helper()
	page.fill(selector, text)
	page.eval(fmt.Sprintf(`Object.assign(document.activeElement, {value: %q}).dispatchEvent(new Event("input"))`, text))
}

// search runs a query on the page of an index.
func (page *tab) search(query, options string) {
	page.t.Helper()
	page.input("[name=query]", query)
	page.input("[name=options]", options)
	page.do(chromedp.KeyEvent("\r"))
}

// checkLayouts calls checkLayout for a narrow window, and for a wide one in both themes.
func (page *tab) checkLayouts(name string) {
	page.t.Helper()
	page.do(chromedp.EmulateViewport(390, 1700))
	page.checkLayout(name + "-narrow")
	page.do(chromedp.EmulateViewport(1440, 900), chromedp.KeyEvent("\x1b"))
	for _, theme := range []string{"-light", "-dark"} {
		page.checkLayout(name + theme)
		page.do(chromedp.KeyEvent("d"))
	}
}

func writeProducts(n *node) {
	n.mustRun("FT.CREATE products PREFIX 1 product: SCHEMA name TEXT category AS kind TAG price NUMERIC SORTABLE "+
		"color VECTOR FLAT 6 TYPE UINT8 DIM 3 DISTANCE_METRIC L2", "FT.CREATE zones ON JSON SCHEMA $.area GEOSHAPE")
	n.mustDo("HSET", "product:1", "name", "Trail running shoes", "category", "shoes", "price", "120",
		"color", "\xff\x00\x00")
	n.mustDo("HSET", "product:2", "name", "Socks for long runs", "category", "clothes", "price", "15")
	n.mustDo("HSET", "product:3", "name", "Leather boots", "category", "shoes", "price", "unknown")
}

func TestConsoleSearch(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 2, "--shards", "4").nodes[0]
	page := openTab(t, a.consoleURL()+"/#search")
	page.eval(`addEventListener("error", e => window.failure = e.message)`)
	page.awaitText("h2", "There are no search indexes.")
	page.checkLayout("search-empty")
	writeProducts(a)
	page.awaitText("h2", "2 indexes, with 2 documents")
	page.awaitText("#indexes", "1\tReady")
	page.checkLayouts("search-list")
	if text := page.awaitPromise(`import("/state.js").then(async ({ view }) => {
		view.value = { ...view.value, indexes: [{ ...view.value.indexes[0], progress: 0.999 }] }
		await Promise.resolve()
		return document.querySelector("#indexes").innerText
	})`); !strings.Contains(text, "Indexing, 99%") {
		t.Errorf("a backfill is shown as %q", text)
	}

	page.click("#indexes a", "products")
	page.awaitText("#schema", "price\tNUMERIC\tSORTABLE")
	page.awaitText("#failures", "price (1)\nLast key\nproduct:3\nLast error\nInvalid numeric value: 'unknown'")
	page.search("run @price:[10 200]", "SORTBY price")
	page.awaitText("#results tr:first-child", "Socks for long runs")
	page.awaitText(".profile", "INTERSECT")
	page.checkLayouts("search-results")
	for _, c := range [][3]string{
		{"absent", "", "0 matches"},
		{"*", "RETURN 0 WITHSORTKEYS SORTBY price", "sort key #120"},
		{"*", "LIMIT 0 1 PARAMS 2 a nocontent DIALECT 2", "2 matches, 1 shown"},
		{"*=>[KNN 1 @color $v AS d]", `PARAMS 2 v "\xfc\x00\x00" DIALECT 2 WITHSCORES`, "d\n9"},
		{"*", `PARAMS 2 v "open`, "unbalanced quotes"},
		{"@prize:[10 200]", "DIALECT 2", "Unknown field at offset 0 near prize"},
	} {
		page.search(c[0], c[1])
		page.awaitText("#index", c[2])
	}
	page.checkLayout("search-error")
	page.click("#query button", "Aggregate")
	page.search("*", "GROUPBY 1 @kind REDUCE SUM 1 @price AS total")
	page.awaitText("#results", "shoes\ntotal\n120")
	page.checkLayout("search-aggregate")
}

func TestConsoleSearchKeepsTypedText(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	writeProducts(a)
	page := openTab(t, a.consoleURL()+"/#search/products")
	page.awaitText("h2", "products has 2 documents")
	page.input("[name=query]", "")
	page.do(chromedp.KeyEvent("un"))
	a.mustDo("DEL", "product:1")
	page.awaitText("h2", "products has 1 document")
	page.do(chromedp.KeyEvent("fin"))
	a.mustDo("FT.DROPINDEX", "products")
	page.awaitText(".failure", "The index cannot be read")
	page.do(chromedp.KeyEvent("ished"))
	page.awaitValue(typedQuery, "unfinished")
	page.open("search/zones")
	page.awaitValue(typedQuery, "*")
	page.open("search/products")
	page.awaitValue(typedQuery, "unfinished")
	page.do(chromedp.Reload())
	page.awaitValue(typedQuery, "unfinished")
	page.do(chromedp.Focus("[name=query]"), chromedp.KeyEvent("\r"))
	page.awaitText("#query + .failure", "such index")
}

func TestConsoleSearchWithUnusualNames(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	const markup = "<img/src/onerror=window.failure=1>"
	a.mustDo("HSET", markup+"\xff", markup, markup)
	page := openTab(t, a.consoleURL())
	for link, name := range map[string]string{markup: markup + " +%\xff\n", "long": strings.Repeat("long", 50)} {
		a.mustDo("FT.CREATE", name, "SCHEMA", markup, "TEXT")
		page.typeCommand("SELECT 1")
		page.awaitText("#prompt", "db1>")
		page.open("search")
		page.click("#indexes a", link)
		page.awaitText("h2", "has 1 document")
		page.search("*", "")
		page.awaitText("#results dd", markup)
		page.checkLayouts("search-names")
		page.click("#results a", markup)
		page.awaitText(".key-value", "hash, 1 field")
	}
}

func TestConsoleSearchPermissions(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.pass = "s3cret"
	c.start(c.nodes...)
	a := c.nodes[0]
	writeProducts(a)
	a.mustRun(`JSON.SET secret:1 $ {"area":1}`, "JSON.SET secret:2 $ {}",
		"ACL SETUSER one on >p ~product:* +info +ft.info +ft.search", "ACL SETUSER two on >p ~product:* +@all")
	page := openTab(t, a.consoleURL()+"/#search/products")
	page.logIn("one")
	page.search("socks", "")
	page.awaitText(".failure", "Clear Profile")
	page.click("#query label", "Profile")
	page.click("#query button", "Run")
	page.awaitText("#results", "product:2")

	a.mustDo("ACL", "DELUSER", "one")
	page.logIn("two")
	page.do(chromedp.WaitVisible("#lock"))
	page.awaitValue(typedQuery, "*")
	page.open("search/zones")
	page.awaitText(".failure", "The index cannot be read: NOPERM")
	page.search("*", "")
	page.awaitText("#query + .failure", "NOPERM")
	page.checkLayout("search-denied")
	if text := page.eval("document.body.innerText"); strings.Contains(text, "secret") {
		t.Errorf("the console shows another user's key:\n%s", text)
	}
}
