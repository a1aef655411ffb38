//go:build browser

package robustness

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

func TestConsoleShowsDocuments(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	element, members := `"`+strings.Repeat("x", 5000)+`",`, []string{}
	for i := range 20_000 {
		members = append(members, fmt.Sprintf(`"member%d":"value"`, i))
	}
	a.mustRun(`JSON.SET small $ {"id":9007199254740993,"tags":["é"]}`, "EXPIREAT small "+farFuture,
		`JSON.SET large $ {"a\"é":[`+strings.Repeat(element, 60)+`"last"],"wide":{`+strings.Join(members, ",")+`}}`)
	page := openTab(t, a.consoleURL())
	page.showKey("small", `"id": 9007199254740993`)
	page.checkLayout("json-small")
	page.click("#lock", "Read-only")
	page.editValue(`{"id": 9007199254740995, "b": 1}`)
	a.awaitReply("9007199254740995", "JSON.GET", "small", "$.id")
	a.awaitReply(farFuture, "EXPIRETIME", "small")
	page.submit("[name=Path]", "$.*")
	page.awaitText(".failure", "it matches 2")

	page.showKey("large", "This object has 2 members")
	page.checkLayout("json-large")
	page.click(".key-table button", "wide")
	page.awaitText(".key-value", "Enter the path of a member")
	page.click(".key-value p button", "Back")
	page.click(".key-table button", "é")
	page.click(".pager button", "Next")
	page.click(".key-table button", "60")
	page.editValue(`"edited"`)
	page.awaitText(".value pre", "edited")
	a.awaitReply("edited", "JSON.GET", "large", "$.*[60]")

	page.click(".value button", "Edit")
	a.mustRun("JSON.SET large $.*[60] 1")
	page.saveDraft("2")
	page.awaitText(".failure", "the value has changed")
}

func TestConsoleShowsSketches(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	a.mustRun("BF.RESERVE bloom 0.01 5000 NONSCALING", "CF.ADD cuckoo a", "CMS.INITBYDIM cms 2000 5",
		"TOPK.RESERVE topk 3", "TOPK.INCRBY topk apple 12", "TOPK.RESERVE long 1001", "TDIGEST.CREATE digest")
	page := openTab(t, a.consoleURL())
	page.click("#lock", "Read-only")
	for _, c := range []struct{ key, shown, before, after string }{
		{"bloom", "Capacity\t5,000", "is not in", "is probably in"},
		{"cuckoo", "items inserted\t1", "is not in", "is probably in"},
		{"cms", "Width\t2,000", "at most 0", "at most 1"},
		{"topk", "apple\t12", "is not in", "is in"},
		{"digest", "p99.9\t–", "empty digest", "p50"},
	} {
		page.showKey(c.key, c.shown)
		page.submit(".key-form input", "7")
		page.awaitText(".key-value [role=status]", c.before)
		page.submit("[name$=add]", "7")
		page.awaitText(".key-value [role=status]", c.after)
		for _, width := range []int64{390, 1440} {
			page.do(chromedp.EmulateViewport(width, 900))
			page.checkLayout(fmt.Sprint(c.key, "-", width))
		}
	}
	page.showKey("long", "only if k is at most 1,000")

	page.open("keys/*")
	page.awaitText(".keys", "count-min sketch")
	page.checkLayout("sketches")
	page.eval(`(s => { s.value = "TDIS-TYPE"; s.dispatchEvent(new Event("change")) })(
		document.querySelector("#key-type"))`)
	page.awaitText(".keys tbody tr:only-child", "t-digest")
}

func TestConsoleShowsSuggestions(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	a.mustRun("FT.SUGADD fruit fig 4 PAYLOAD sweet", "FT.SUGADD fruit pêche 3")
	page := openTab(t, a.consoleURL())
	page.click("#lock", "Read-only")
	page.showKey("fruit", "fig\t2\tsweet")
	page.submit("[name$=set]", "pear")
	page.awaitText(".key-value", "3 suggestions")
	page.submit("[name=Prefix]", "P")
	page.awaitText(".key-value", "pear\t0.5")
	for _, width := range []int64{390, 1440} {
		page.do(chromedp.EmulateViewport(width, 900))
		page.checkLayout(fmt.Sprint("suggestions-", width))
	}
	page.submit("[name$=delete]", "pêche")
	page.click("dialog button", "Delete suggestion")
	page.awaitText(".key-value", "2 suggestions")
}

func TestConsoleDrawsTimeSeries(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	a.mustRun("TS.CREATE load LABELS host é", "TS.CREATE hourly", "TS.CREATERULE load hourly AGGREGATION max 3600000",
		"TS.CREATE empty", "TS.ADD nan 1 nan", "TS.ADD extreme 0 -1e299", "TS.ADD extreme 1 1e308",
		"TS.ADD extreme 9223372036854775807 1")
	add := []string{"TS.MADD"}
	for i := range 20_000 {
		value := 50 + 20*math.Sin(float64(i)/1000) + float64(i%7)
		if i/1000 == 12 {
			value = math.NaN()
		}
		add = append(add, "load", fmt.Sprint(1767225600000+1000*i), fmt.Sprint(value))
	}
	a.mustDo(add...)
	page := openTab(t, a.consoleURL())
	page.showKey("load", "maximum of every 39,999 ms")
	for _, text := range []string{"20,000 samples", "host\té", "max of every 3,600,000 ms"} {
		page.awaitText(".key-value", text)
	}
	for _, width := range []int64{390, 1440} {
		page.do(chromedp.EmulateViewport(width, 900))
		page.checkLayout(fmt.Sprint("series-", width))
	}
	page.eval(`(area => {
		const { x, y } = area.getBoundingClientRect()
		for (const [type, dx] of [["mouseenter", 50], ["mousedown", 50], ["mousemove", 60], ["mouseup", 60]])
			area.dispatchEvent(new MouseEvent(type, { clientX: x + dx, clientY: y + 9, movementX: 1, bubbles: true }))
	})(document.querySelector(".series-chart .u-over"))`)
	page.awaitText(".key-value [role=status]", "samples. Drag")
	page.click(".key-value p button", "Show all")
	page.click(".key-value .key-link", "hourly")
	page.awaitText(".key-value .key-link", "load")

	page.showKey("nan", "1 sample.")
	page.showKey("extreme", "9223372036854775807")
	page.checkLayout("series-extreme")
	page.showKey("empty", "no values")
	page.click("#lock", "Read-only")
	page.submit("[name=Value]", "7")
	page.awaitText(".key-value [role=status]", "1 sample.")
	page.checkLayout("series-single")
}
