//go:build browser

package robustness

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// fill replaces the text of the first field that matches selector, and leaves the focus in it.
func (page *tab) fill(selector, text string) {
	page.t.Helper()
	page.awaitText("main:has("+selector+")", " ")
	page.eval(fmt.Sprintf(`(field => { field.focus(); field.value = %q })(document.querySelector(%q))`, text, selector))
}

// submit fills a field and presses Enter.
func (page *tab) submit(selector, text string) {
	page.t.Helper()
	page.fill(selector, text)
	page.do(chromedp.KeyEvent("\r"))
}

// confirm waits for a confirmation that contains text, and chooses its action.
func (page *tab) confirm(text, action string) {
	page.t.Helper()
	page.awaitText("#confirm[open]", text)
	page.click("#confirm button", action)
}

// showKey opens the key with a name as the user would type it, and waits until the page shows text.
func (page *tab) showKey(name, text string) {
	page.t.Helper()
	page.open("keys/" + url.PathEscape(name))
	page.awaitText(".key-value .screen-header b", name)
	page.awaitText(".key-value", text)
}

// editValue replaces the value that is shown, and saves it.
func (page *tab) editValue(text string) {
	page.t.Helper()
	page.click(".value button", "Edit")
	page.saveDraft(text)
}

// saveDraft replaces the text in the open editor, and saves it.
func (page *tab) saveDraft(text string) {
	page.t.Helper()
	page.fill("textarea", text)
	page.click(".value button", "Save")
}

// logIn logs in as a user whose password is p.
func (page *tab) logIn(user string) {
	page.t.Helper()
	page.awaitText("#login", "Log in as a user")
	page.do(chromedp.Focus("[name=user]"), chromedp.KeyEvent(user), chromedp.Focus("[name=password]"),
		chromedp.KeyEvent("p\r"))
}

func gzipped(t *testing.T, text string, repeats int) string {
	t.Helper()
	var out bytes.Buffer
	z := gzip.NewWriter(&out)
	for range repeats {
		if _, err := io.WriteString(z, text); err != nil {
			t.Fatal(err)
		}
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// farFuture is an expiry time in Unix seconds, which edits must keep exactly.
const farFuture = "4000000000"

// TestConsoleEditsEachType changes, adds and deletes elements on two nodes, and checks that every TTL survives.
func TestConsoleEditsEachType(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 2).nodes[0]
	a.mustRun("SET string old", "HSET hash f old", "HEXPIREAT hash "+farFuture+" FIELDS 1 f", "RPUSH list old b old",
		"SADD set old", "ZADD zset 1 old", "XADD stream 1-1 f old", "ARSET array 9007199254740993 old",
		`VADD vectorset VALUES 2 1 0 old NOQUANT SETATTR {"year":1}`, "GEOADD geo 13.5 38.25 Palermo", "PFADD hll a b")
	keys := strings.Fields("string hash list set zset stream array vectorset geo hll")
	for _, key := range keys {
		a.mustDo("EXPIREAT", key, farFuture)
	}
	page := openTab(t, a.consoleURL())
	page.showKey("string", "old")
	page.editValue("new")
	page.awaitText(".failure", "the console is read-only")
	page.click("#lock", "Read-only")
	page.click(".value button", "Save")
	page.awaitText(".value pre", "new")
	a.awaitReply(`"new"`, "GET", "string")

	for _, c := range []struct{ key, id, edited, read, added, afterAdding string }{
		{"hash", "f", "new", "HGETALL hash", "g v", `"g" "v"`},
		{"list", "2", "new", "LRANGE list 0 -1", "last", `["old" "b" "new" "last"]`},
		{"set", "old", "new", "SMEMBERS set", "other", `"other"`},
		{"array", "9007199254740993", "new", "ARSCAN array 0 9007199254740993", "7 seven", `"seven"`},
		{"vectorset", "old", `{"new":2}`, "VGETATTR vectorset old", "near 1,0.1", "new"},
		{"zset", "old", "", "ZRANGE zset 0 -1 WITHSCORES", "top 9", `["old" "2.5" "top" "9"]`},
		{"stream", "1-1", "", "XRANGE stream - +", "g new", `["g" "new"]`},
	} {
		page.showKey(c.key, "End of value.")
		page.click(".elements td button", c.id)
		if c.edited != "" {
			page.editValue(c.edited)
			page.awaitText(".elements > tbody > tr:not(.element)", "new")
			a.awaitReply("new", strings.Fields(c.read)...)
		} else if c.key == "zset" {
			page.submit("[name=Score]", "2.5")
			page.awaitText(".elements", "old\t2.5")
		}
		page.click(".key-value .button", "Add ")
		for i, text := range strings.Fields(c.added) {
			page.fill(fmt.Sprintf(".key-value > .key-form label:nth-child(%d) input", i+1), text)
		}
		page.do(chromedp.KeyEvent("\r"))
		page.awaitText(".elements", strings.Fields(c.added)[0])
		a.awaitReply(c.afterAdding, strings.Fields(c.read)...)
	}
	a.awaitReply(farFuture, "HEXPIRETIME", "hash", "FIELDS", "1", "f")
	a.awaitReply(":0", "SISMEMBER", "set", "old")

	page.showKey("vectorset", "2 dimensions")
	page.click(".elements td button", "near")
	page.awaitText(".element table", "old\t0.99")
	page.showKey("geo", "Palermo")
	page.click(".tabs button", "Coordinates")
	page.awaitText(".elements", "13.50000")
	page.click(".elements td button", "Palermo")
	page.submit("[name=Longitude]", "15.1234")
	page.awaitText(".elements", "15.123")
	before := a.mustDo("GET", "hll")
	page.showKey("hll", "2 distinct elements")
	if a.mustDo("GET", "hll") != before {
		t.Error("showing the count modified the HyperLogLog")
	}
	page.submit("[name=Element]", "c")
	page.awaitText(".key-value", "3 distinct elements")

	for _, c := range []struct{ key, id, read, want string }{
		{"list", "2", "LRANGE list 0 -1", `["old" "b" "last"]`}, {"hash", "g", "HLEN hash", ":1"},
		{"set", "other", "SCARD set", ":1"}, {"zset", "top", "ZCARD zset", ":1"},
		{"stream", "1-1", "XLEN stream", ":1"}, {"array", "9007199254740993", "ARCOUNT array", ":1"},
		{"vectorset", "near", "VCARD vectorset", ":1"},
	} {
		page.showKey(c.key, "End of value.")
		page.click(".elements td button", c.id)
		page.click(".element .button", "Delete")
		page.confirm(c.id+" of "+c.key+"?", "Delete")
		a.awaitReply(c.want, strings.Fields(c.read)...)
	}
	for _, key := range keys {
		a.awaitReply(farFuture, "EXPIRETIME", key)
	}

	page.showKey("hash", "days")
	page.click(".elements td button", "f")
	page.submit(".element .key-form input", "")
	page.awaitText(".elements", "new\tnone")
	page.click(".button", "Change TTL")
	page.submit(".key-value > .key-form input", "3600")
	page.confirm("Expire the key hash in 60 min?", "Set TTL")
	page.awaitText(".key-value", "expires in 60 min")
}

// TestConsoleRefusesConflictingEdit checks that an edit fails if its own value has changed, but not if another has.
func TestConsoleRefusesConflictingEdit(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	a.mustRun("SET string old", "SET empty x", "HSET hash f old", "RPUSH list first second")
	a.mustDo("SET", "empty", "")
	page := openTab(t, a.consoleURL())
	page.click("#lock", "Read-only")
	for _, c := range []struct{ key, id, change, read, want string }{
		{"string", "", "SET string theirs", "GET string", "theirs"},
		{"empty", "", "DEL empty", "EXISTS empty", ":0"},
		{"list", "1", "LPUSH list theirs", "LRANGE list 0 -1", `["theirs" "first" "second"]`},
		{"hash", "f", "HSET hash f theirs", "HGET hash f", "theirs"},
	} {
		page.showKey(c.key, "database 0")
		if c.id != "" {
			page.click(".elements td button", c.id)
		}
		page.awaitText(".value", "Edit")
		b.mustRun(c.change)
		page.editValue("mine")
		page.awaitText(".failure", "the value has changed since it was loaded")
		a.awaitReply(c.want, strings.Fields(c.read)...)
	}
	if draft := page.eval(`document.querySelector("textarea").value`); draft != "mine" {
		t.Errorf("the refused text is now %q", draft)
	}
	page.click(".value button", "Cancel")
	page.click(".key-value button", "Reload")
	page.awaitText(".value pre", "theirs")
	b.mustRun("HSET hash other 1")
	page.editValue("mine")
	a.awaitReply("mine", "HGET", "hash", "f")
}

// TestConsoleEditsWithUserPermissions checks that an edit cannot do what its user cannot, and that it does not fall
// back to an unconditional write.
func TestConsoleEditsWithUserPermissions(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	c.pass = "s3cret"
	c.start(c.nodes...)
	a := c.nodes[0]
	a.mustRun("MSET mine old shared old secret old",
		"ACL SETUSER one on >p ~mine %R~shared +@read +set +info +@transaction -multi")
	page := openTab(t, a.consoleURL())
	page.logIn("one")
	page.click("#lock", "Read-only")
	page.showKey("mine", "old")
	page.editValue("new")
	page.awaitText(".failure", "no permissions to run the 'multi' command")
	a.awaitReply("old", "GET", "mine")
	a.mustRun("ACL SETUSER one +multi")
	page.click(".value button", "Save")
	a.awaitReply("new", "GET", "mine")
	page.click(".button", "Delete key")
	page.confirm("Delete the key mine?", "Delete key")
	page.awaitText(".failure", "no permissions to run the 'unlink' command")

	page.showKey("shared", "old")
	page.editValue("new")
	page.awaitText(".failure", "No permissions to access a key")
	a.awaitReply("old", "GET", "shared")
	page.open("keys/secret")
	page.awaitText(".failure", "No permissions to access a key")
	page.awaitText("#scan-status", "No matching keys.")

	// A request to read cannot write, or reveal the names of other keys.
	for command, want := range map[string]string{
		`"SET", "mine", "x"`: "may modify", `"PFCOUNT", "mine"`: "may modify", `"KEYS", "*"`: "cannot run",
		`"EVAL_RO", "return 1", 0`: "cannot run",
	} {
		got := page.awaitPromise(
			`import("/key-requests.js").then(m => m.read(0, ` + command + `)).then(String, String)`)
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

// TestConsoleFormatsValues checks that each format is detected, and that an edit changes nothing else in the value.
func TestConsoleFormatsValues(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	const document = `{"id":12345678901234567890,"2":1.10,"1":[],"s":"a, \"b\": {"}`
	const packed = "\x82\xa2id\xcf\xff\xff\xff\xff\xff\xff\xff\xfe\xa1n"
	a.mustDo("MSET", "json", document, "gzip", gzipped(t, document, 1), "msgpack", packed+"\x01",
		"float", "\x91\xca\x3f\x80\x00\x00", "binary", "\x00\xffA", "lines", "é\r\nb\\n")
	page := openTab(t, a.consoleURL())
	page.click("#lock", "Read-only")
	replace := func(old, replacement string) {
		page.click(".value button", "Edit")
		page.awaitText(".value", "Editing")
		page.saveDraft(strings.Replace(page.eval(`document.querySelector("textarea").value`), old, replacement, 1))
		page.awaitText(".value pre", replacement)
	}
	expect := func(key, got, want string) {
		if got != want {
			t.Errorf("%s is %q, want %q", key, got, want)
		}
	}
	for _, key := range []string{"json", "gzip"} {
		page.showKey(key, "{\n  \"id\": 12345678901234567890,\n  \"2\": 1.10,\n  \"1\": [],")
		replace("1.10", "2.50")
	}
	edited := strings.Replace(document, "1.10", "2.50", 1)
	expect("json", a.mustDo("GET", "json"), edited)
	z, err := gzip.NewReader(strings.NewReader(a.mustDo("GET", "gzip")))
	if err != nil {
		t.Fatal(err)
	}
	inflated, err := io.ReadAll(z)
	if err != nil {
		t.Fatal(err)
	}
	expect("gzip", string(inflated), edited)
	page.editValue("{")
	page.awaitText(".failure", "JSON")

	page.showKey("msgpack", `"id": 18446744073709551614`)
	replace(`"n": 1`, `"n": 7`)
	expect("msgpack", a.mustDo("GET", "msgpack"), packed+"\x07")
	page.showKey("float", "Editing it as MessagePack would change other parts of it.")
	page.showKey("binary", "00000000  00 ff 41")
	replace("41", "42 80")
	expect("binary", a.mustDo("GET", "binary"), "\x00\xffB\x80")
	page.showKey("lines", `é\r`)
	replace("b", "changed")
	expect("lines", a.mustDo("GET", "lines"), "é\r\nchanged\\n")
}

// TestConsoleBoundsHostileValues opens values that would take gigabytes if they were decoded without limits.
func TestConsoleBoundsHostileValues(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	const mebibyte = 1 << 20
	a.mustDo("MSET", "bomb", gzipped(t, strings.Repeat("z", mebibyte), 900), "corrupt", "\x1f\x8b\x08 not gzip at all",
		"json", strings.Repeat("[", mebibyte/2)+strings.Repeat("]", mebibyte/2),
		"nested", strings.Repeat("\x91", mebibyte-1)+"\x01", "claims", strings.Repeat("\xdd\x00\x0f\x00\x00", 200_000),
		"long", strings.Repeat("a", mebibyte)+"the end")
	a.mustDo("RPUSH", "list", "small", strings.Repeat("h", 20*mebibyte))
	wide := []string{"HSET", "wide"}
	for i := range 60 {
		wide = append(wide, strconv.Itoa(i)+strings.Repeat("f", 60_000), "v")
	}
	a.mustDo(append(wide, strings.Repeat("n", mebibyte), "v")...)
	page := openTab(t, a.consoleURL())
	page.showKey("bomb", "Only 1.05 MB of the decompressed value")
	if text := page.eval(`document.querySelector(".value .actions").innerText`); strings.Contains(text, "Edit") {
		t.Errorf("a part of a value can be edited: %s", text)
	}
	page.showKey("corrupt", "cannot be decompressed")
	for _, c := range []struct{ key, format, want string }{
		{"json", "JSON", "nested too deeply"}, {"nested", "MessagePack", "nested too deeply"},
		{"claims", "MessagePack", "incomplete"},
	} {
		page.showKey(c.key, "Show more")
		page.click(".value button", c.format)
		page.awaitText(".failure", c.want)
	}
	page.showKey("long", "Bytes 0 to 1,048,575")
	page.click(".pager button", "Next")
	page.awaitText(".value pre", "the end")
	page.showKey("list", "small")
	page.submit(".key-value .filter", "1")
	page.click(".elements td button", "1")
	page.awaitText(".element", "Only 1.05 MB of the value")
	page.showKey("wide", "ffff…")
	page.submit(".key-value .filter", "n")
	page.awaitText(".elements", "(1.05 MB, too long to open)")

	entry, small := []string{"XADD", "stream", "1-1"}, gzipped(t, strings.Repeat("z", mebibyte), 1)
	for i := range 100 {
		entry = append(entry, strconv.Itoa(i), small)
	}
	a.mustDo(entry...)
	page.showKey("stream", "1-1")
	page.click(".elements td button", "1-1")
	page.awaitText(".element", "after decompression")
	if n := page.eval(`document.querySelectorAll(".element .value").length`); n != "1" {
		t.Errorf("%s compressed fields are shown at once", n)
	}
	if got := page.awaitPromise(`fetch("/keys/edit", {method: "POST", body: '{"checks":[' + '{},'.repeat(6e5) + '{}]}'})
		.then(r => r.text())`); !strings.Contains(got, "arguments") {
		t.Errorf("a request with very many elements got %q", got)
	}

	// A page shrinks until the node's own limit on replies allows it.
	a.mustRun("CONFIG SET proto-max-reply-len 1mb", "DEL list")
	for range 30 {
		a.mustDo("RPUSH", "list", strings.Repeat("e", 100_000))
	}
	page.showKey("list", "eeee…")
}

// TestConsoleShowsConsumerGroups also pages through pending entries, and searches in a hash.
func TestConsoleShowsConsumerGroups(t *testing.T) {
	t.Parallel()
	a := startCluster(t, 1).nodes[0]
	a.mustDo("EVAL", `for i = 1, 1000 do
		redis.call('XADD', 'jobs', i .. '-0', 'n', i)
		redis.call('HSET', 'hash', 'field:' .. i, i)
	end`, "0")
	a.mustRun("XGROUP CREATE jobs mailers 0", "XREADGROUP GROUP mailers ada COUNT 101 STREAMS jobs >")
	page := openTab(t, a.consoleURL())
	page.showKey("jobs", "1000-0\tn: 1000")
	page.click(".pager button", "Next")
	page.awaitText(".elements tbody tr:first-child", "900-0")
	page.click(".tabs button", "Consumer groups")
	page.awaitText(".key-value", "mailers\t899\t101\t101-0")
	page.awaitText(".key-value", "ada\t101\t")
	page.click(".pager button", "Next")
	page.awaitText(".key-value", "101-0\tada")
	page.showKey("hash", "Next")
	page.submit(".key-value .filter", "*:777")
	page.awaitText(".elements tbody tr:only-child", "field:777\t777\tnone")
}
