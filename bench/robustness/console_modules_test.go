//go:build browser

package robustness

import (
	"fmt"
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
