package index

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/data/geohash"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/scalar"
	"github.com/troupedb/troupe/shard/search/work"
)

const (
	modelSchema = "SCHEMA title TEXT WEIGHT 10 INDEXMISSING body TEXT NOSTEM INDEXMISSING " +
		"tags TAG INDEXEMPTY INDEXMISSING SORTABLE size NUMERIC INDEXMISSING place GEO INDEXMISSING"
	modelNow = 1000
)

var (
	modelFields = []string{"title", "body", "tags", "size", "place"}
	commonWords = []string{"run", "runs", "running", "cat", "cats", "dög"}
	modelStems  = map[string]string{"runs": "run", "running": "run", "cats": "cat"}
)

// modelDocument is a document as a query should see it, without its expired fields.
type modelDocument struct {
	key       string
	stored    document.Document
	isExpired bool
	fields    map[string]string
	words     []modelWord // by position
}

// modelWord has no field if that is empty or has expired.
type modelWord struct{ field, text string }

// modelQuery is the text of a query, and its meaning.
type modelQuery struct {
	text    string
	matches func(*modelDocument) bool
}

// modelPattern is the text of a clause that matches single words or tags, and its meaning.
type modelPattern struct {
	text    string
	matches func(modelWord) bool
}

type generator struct{ *rand.Rand }

func (g generator) pick(list ...string) string { return list[g.IntN(len(list))] }

// word returns a common word, or one of enough rare words to fill several chunks of a scan.
func (g generator) word() string {
	if g.IntN(4) > 0 {
		return g.pick(commonWords...)
	}
	return fmt.Sprint("xy", g.IntN(1000))
}

func (g generator) words(most int) (list []string) {
	for range g.IntN(most + 1) {
		list = append(list, g.word())
	}
	return list
}

func (g generator) expiry() int64 {
	if g.IntN(10) > 0 {
		return 0
	}
	return modelNow + g.Int64N(2)
}

func (g generator) document(key string) *modelDocument {
	d, pack := &modelDocument{key: key, fields: map[string]string{}}, listpack.New()
	values := []string{
		strings.Join(g.words(5), " "), strings.Join(g.words(8), " the "), strings.Join(g.words(3), ","),
		fmt.Sprint(g.IntN(20)), fmt.Sprint(g.IntN(10), ",", g.IntN(10)),
	}
	for i, field := range modelFields {
		if g.IntN(8) == 0 {
			continue
		}
		expiry := g.expiry()
		pack = pack.Append([]byte(field)).Append([]byte(strings.ToUpper(values[i]))).AppendInt(expiry)
		isText := field == "title" || field == "body"
		if expiry == modelNow {
			field = ""
		}
		d.fields[field] = values[i]
		if isText && values[i] == "" {
			d.words = append(d.words, modelWord{})
		}
		for word := range strings.FieldsSeq(values[i]) {
			if isText && word != "the" {
				d.words = append(d.words, modelWord{field, word})
			}
		}
	}
	d.stored = document.FromPack(pack, true)
	d.stored.Expiry = g.expiry()
	d.isExpired = d.stored.Expiry == modelNow
	return d
}

func (g generator) query(depth int) modelQuery {
	if depth == 0 {
		leaves := []func() modelQuery{g.text, g.text, g.text, g.tags, g.numbers, g.circle, g.missing}
		return leaves[g.IntN(len(leaves))]()
	}
	a, b := g.query(depth-1), g.query(g.IntN(depth))
	operator := g.pick(" ", " | ", " -", " | -", " ~")
	return modelQuery{"(" + a.text + ")" + operator + "(" + b.text + ")", func(d *modelDocument) bool {
		second := operator == " ~" || b.matches(d) != strings.Contains(operator, "-")
		if strings.Contains(operator, "|") {
			return second || a.matches(d)
		}
		return second && a.matches(d)
	}}
}

func (g generator) glob() modelPattern {
	word := []rune(g.word())
	head, tail := string(word[:2]), string(word[1:])
	glob := g.pick(head+"*", "*"+tail, "*"+tail+"*", "?"+tail, "*?"+string(word[2])+"*", string(word))
	text := glob
	if strings.Contains(glob, "?") {
		text = "w'" + glob + "'"
	} else if !strings.Contains(glob, "*") {
		text = `"` + glob + `"`
	}
	return modelPattern{text, func(w modelWord) bool {
		matches, _ := path.Match(glob, w.text)
		return matches
	}}
}

func (g generator) pattern(fields string) modelPattern {
	word := g.word()
	switch g.IntN(5) {
	case 0, 1:
		return g.glob()
	case 2:
		marks := g.pick("%", "%%")
		return modelPattern{marks + word + marks, func(w modelWord) bool {
			return isWithinEdits([]rune(word), []rune(w.text), len(marks))
		}}
	}
	return modelPattern{word, func(w modelWord) bool {
		sharesStem := cmp.Or(modelStems[word], word) == cmp.Or(modelStems[w.text], w.text)
		isBareStem := w.text == modelStems[word] && fields == "title|body"
		return w.text == word || w.field == "title" && sharesStem || isBareStem
	}}
}

func isWithinEdits(a, b []rune, n int) bool {
	switch {
	case len(a) == 0 || len(b) == 0:
		return len(a)+len(b) <= n
	case a[0] == b[0]:
		return isWithinEdits(a[1:], b[1:], n)
	}
	return n > 0 && (isWithinEdits(a[1:], b, n-1) || isWithinEdits(a, b[1:], n-1) || isWithinEdits(a[1:], b[1:], n-1))
}

// text returns a query for up to three words near each other. Its meaning tries every choice of their positions.
func (g generator) text() modelQuery {
	fields, slop, inOrder := g.pick("title", "body", "title|body"), g.IntN(4)-1, g.IntN(2) == 0
	patterns, text := make([]modelPattern, 1+g.IntN(3)), ""
	for i := range patterns {
		patterns[i] = g.pattern(fields)
		text += " " + patterns[i].text
	}
	var extends func(d *modelDocument, chosen []int) bool
	extends = func(d *modelDocument, chosen []int) bool {
		n := len(chosen)
		if n == len(patterns) {
			return slop < 0 || slices.Max(chosen)-slices.Min(chosen)+1-n <= slop
		}
		for i, w := range d.words {
			isAllowed := w.field != "" && strings.Contains(fields, w.field) && (!inOrder || n == 0 || i > chosen[n-1])
			if isAllowed && patterns[n].matches(w) && extends(d, append(chosen, i)) {
				return true
			}
		}
		return false
	}
	text = fmt.Sprintf("@%s:(%s)=>{$slop:%d; $inorder:%t; $weight:%d}", fields, text, slop, inOrder, g.IntN(3))
	return modelQuery{text, func(d *modelDocument) bool { return extends(d, nil) }}
}

func (g generator) tags() modelQuery {
	glob, other := g.glob(), g.pick(g.word(), "")
	return modelQuery{fmt.Sprintf("@tags:{%s | %q}", glob.text, other), func(d *modelDocument) bool {
		tags, exists := d.fields["tags"]
		return exists && slices.ContainsFunc(strings.Split(tags, ","), func(tag string) bool {
			return tag == other || glob.matches(modelWord{text: tag})
		})
	}}
}

func (g generator) numbers() modelQuery {
	low, high := g.IntN(10)-1, 8+g.IntN(12)
	return modelQuery{fmt.Sprintf("@size:[(%d %d]", low, high), func(d *modelDocument) bool {
		size, err := strconv.Atoi(d.fields["size"])
		return err == nil && low < size && size <= high
	}}
}

func (g generator) circle() modelQuery {
	center, meters := geohash.Point{Lon: 10 * g.Float64(), Lat: 10 * g.Float64()}, 1e6*g.Float64()
	return modelQuery{fmt.Sprintf("@place:[%v %v %v m]", center.Lon, center.Lat, meters), func(d *modelDocument) bool {
		point, err := scalar.ParsePoint([]byte(d.fields["place"]))
		return err == nil && geohash.Distance(center, geohash.Decode(geohash.Encode(point))) <= meters
	}}
}

func (g generator) missing() modelQuery {
	field := g.pick(modelFields...)
	return modelQuery{"ismissing(@" + field + ")", func(d *modelDocument) bool {
		_, exists := d.fields[field]
		return !exists
	}}
}

// changingIndex adds or removes an entry outside its view at every pause, and makes pauses frequent.
type changingIndex struct {
	*testIndex
	random generator
	spare  []*Record
	hidden []ID
	budget work.Budget
}

func (*changingIndex) Reserve(int) error { return nil }

func (x *changingIndex) Pause() error {
	const mostHidden, longestSlice = 40, 200
	if i := x.random.IntN(mostHidden); i < len(x.hidden) {
		x.Remove(x.hidden[i])
		x.hidden = slices.Delete(x.hidden, i, i+1)
	} else {
		x.hidden = append(x.hidden, x.Add(x.spare[x.random.IntN(len(x.spare))], None))
	}
	return x.budget.Spend(work.Slice - 1 - x.random.IntN(longestSlice))
}

// model holds the same documents in a map, in one index, and divided among several indexes that keep changing.
type model struct {
	t         *testing.T
	documents map[string]*modelDocument
	whole     *testIndex
	parts     []*changingIndex
}

func newModel(t *testing.T, g generator, documents, parts int) *model {
	m := &model{t: t, documents: map[string]*modelDocument{}, whole: newTestIndex(t, modelSchema)}
	m.whole.view.Now = modelNow
	spare := make([]*Record, 200)
	for i := range spare {
		spare[i] = m.whole.analyze("hidden", g.document("hidden").stored)
	}
	for range parts {
		part := &changingIndex{testIndex: newTestIndex(t, modelSchema), random: g, spare: spare}
		part.view.Now, part.budget.Supervisor = modelNow, part
		m.parts = append(m.parts, part)
	}
	for _, i := range g.Perm(documents) {
		d, part := g.document(fmt.Sprint("key", i)), m.parts[i%parts]
		m.documents[d.key] = d
		r := m.whole.analyze(d.key, d.stored)
		m.whole.insert(r)
		part.insert(r)
		m.require(part.budget.Spend(work.Slice))
	}
	return m
}

func (m *model) require(err error) {
	if err != nil {
		m.t.Fatal(err)
	}
}

// best sorts hits as a request says, and applies its limit.
func (m *model) best(req *Request, hits []Hit) []Hit {
	slices.SortFunc(hits, func(a, b Hit) int { return cmp.Or(m.compare(req.Order, a, b), cmp.Compare(a.Key, b.Key)) })
	return hits[:min(len(hits), req.Limit)]
}

func (m *model) compare(order Order, a, b Hit) int {
	field := modelFields[order.Position]
	x, hasX := m.documents[a.Key].fields[field]
	y, hasY := m.documents[b.Key].fields[field]
	if order.Descending {
		x, y = y, x
	}
	switch {
	case order.By == ByScore:
		return cmp.Compare(b.Score, a.Score)
	case order.By == ByKey:
		return 0
	case hasX && !hasY:
		return -1
	case hasY && !hasX:
		return 1
	case field == "size" && len(x) != len(y):
		return len(x) - len(y)
	}
	return cmp.Compare(x, y)
}

// checkMatches compares the matches of the whole index with the meaning of a query, and returns them.
func (m *model) checkMatches(q modelQuery, req *Request) []Hit {
	result, found := m.whole.mustRun(req), map[string]bool{}
	for _, hit := range result.Hits {
		found[hit.Key] = true
	}
	for key, d := range m.documents {
		if want := !d.isExpired && q.matches(d); found[key] != want {
			m.t.Fatalf("%s matches %q: got %t, want %t", q.text, d.fields, found[key], want)
		}
	}
	return result.Hits
}

// runOnParts runs a request in the two rounds of a cluster.
func (m *model) runOnParts(req *Request) (merged Result) {
	var sum Statistics
	for _, part := range m.parts {
		stats, err := part.Statistics(req, part.view, &part.budget)
		m.require(err)
		stats, _, err = DecodeStatistics(stats.Append(nil))
		m.require(err)
		sum.Add(stats)
	}
	for _, part := range m.parts {
		result, err := part.Match(req, part.view, sum, &part.budget)
		m.require(err)
		merged.Total, merged.Hits = merged.Total+result.Total, append(merged.Hits, result.Hits...)
	}
	merged.Hits = m.best(req, merged.Hits)
	return merged
}

func (m *model) check(g generator, q modelQuery) {
	req := m.whole.request(q.text)
	req.Scorer, req.Order.By = Scorer(g.IntN(int(Unscored)+1)), Unordered
	all := m.checkMatches(q, req)
	req.Order = []Order{{}, {}, {By: ByKey}, {ByColumn, 2 + g.IntN(2), g.IntN(2) == 0}}[g.IntN(4)]
	req.Limit = []int{0, 1, 10, All}[g.IntN(4)]
	want := m.best(req, all)
	for _, got := range []Result{m.whole.mustRun(req), m.runOnParts(req)} {
		isSame := func(a, b Hit) bool { return a.Key == b.Key && a.Score == b.Score }
		if got.Total != len(all) || !slices.EqualFunc(got.Hits, want, isSame) {
			m.t.Fatalf("%s with %+v:\n got %v\nwant {%d %v}", q.text, req, got, len(all), want)
		}
	}
}

// checkRemoval checks that nothing is left after all entries have been removed.
func (m *model) checkRemoval() {
	for _, part := range m.parts {
		for _, id := range append(part.view.Entries.ToArray(), part.hidden...) {
			part.Remove(id)
		}
		items := part.dictionary.Len() + part.expiries.Len() + part.numbers[3].Len() + part.numbers[4].Len()
		items += len(part.termByHash)
		if part.Size() != (Size{}) || items > 0 {
			m.t.Errorf("an empty index has %d items in its trees, and the size %+v", items, part.Size())
		}
	}
}

// TestIndexEqualsModel also checks that scores and order depend neither on how documents are divided among indexes nor
// on changes outside the view.
func TestIndexEqualsModel(t *testing.T) {
	for seed, c := range []struct{ documents, parts, queries int }{{10, 3, 500}, {100, 3, 300}, {1500, 2, 40}} {
		g := generator{rand.New(rand.NewPCG(uint64(seed), 0))}
		m := newModel(t, g, c.documents, c.parts)
		for range c.queries {
			m.check(g, g.query(g.IntN(4)))
		}
		m.checkRemoval()
	}
}
