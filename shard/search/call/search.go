package call

import (
	"cmp"
	"strings"
	"time"
	"unsafe"

	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

// search is the Call for FT.SEARCH. Each part lists its best offset+limit rows, or its K nearest, with the documents of
// the first few. The coordinator merges the lists, and then asks for the documents that the winners still lack.
type search struct {
	options       Options
	resp3         bool
	format        Format
	offset, limit int

	withContent, withScores, withPayloads, withSortKeys, explainsScores bool

	// sortBy is nil if the rows are sorted by score.
	sortBy     *property
	descending bool
	// nearest is the position of the KNN clause in Query.Yields, or none.
	nearest int
	// returned lists the properties of a row. If returnsAll is set, the rest of the document follows them.
	returned   []property
	returnsAll bool
	styles     *styles // nil without HIGHLIGHT and SUMMARIZE
}

const (
	none = -1
	// keyProperty is the name by which RETURN refers to the key.
	keyProperty = "__key"
)

// property is a value of a match: its key, a distance, or what a path selects in the document.
type property struct {
	name     string
	distance int           // the position in Query.Yields, or none
	path     *schema.Path  // nil for the key and for a distance
	field    *schema.Field // nil unless the property is in the schema
}

func (q *search) Requests() []*index.Request { return []*index.Request{&q.options.Request} }
func (q *search) Timeout() time.Duration     { return q.options.Timeout }
func (q *search) NewServer(r Reader) Server  { return &searchServer{search: q, reader: r} }

// needsDocuments reports whether the reply has more than what is needed to sort the rows.
func (q *search) needsDocuments() bool { return q.withContent || q.withPayloads || q.explainsScores }

// row is a match. On the coordinator, its Hit has only the key and the score.
type row struct {
	index.Hit
	distance float64 // that of the KNN clause
	sortKey  index.Value

	// Only the coordinator uses these fields.
	part, position int    // in the part's list
	loaded         []byte // the encoded explanation, payload and properties; empty until they have arrived
}

const rowBytes = int(unsafe.Sizeof(row{}))

// compare defines the order of the reply. It agrees with index.Order.
func (q *search) compare(a, b row) (order int) {
	x, y := &a.sortKey, &b.sortKey
	switch {
	case q.sortBy == nil:
		order = cmp.Compare(b.Score, a.Score)
	case x.Kind == index.Absent || y.Kind == index.Absent:
		order = cmp.Compare(y.Kind, x.Kind)
	case q.descending:
		order = compareValues(y, x)
	default:
		order = compareValues(x, y)
	}
	return cmp.Or(order, strings.Compare(a.Key, b.Key))
}

func compareValues(x, y *index.Value) int {
	return cmp.Or(cmp.Compare(x.Kind, y.Kind), cmp.Compare(x.Number, y.Number), strings.Compare(x.Text, y.Text))
}

func compareDistances(a, b row) int {
	return cmp.Or(cmp.Compare(a.distance, b.distance), strings.Compare(a.Key, b.Key))
}

// best sorts the rows, and returns the first n.
func best(rows []row, n int, compare func(a, b row) int, budget *work.Budget) ([]row, error) {
	err := work.Sort(budget, rows, func(a, b row) (order, cost int) {
		return compare(a, b), 1 + (len(a.Key)+len(a.sortKey.Text))/bytesPerWork
	})
	return rows[:min(n, len(rows))], err
}

// A request begins with one of these operations.
const (
	// opList is followed by the number of parts, and asks for the next page of rows. The first response begins with the
	// number of matches, their highest score, and the number of rows.
	opList = iota
	// opLoad is followed by positions in the list. The response has row.loaded for at least the first of them.
	opLoad
)

// append encodes r without row.loaded, which must follow.
func (r *row) append(dst []byte) []byte {
	dst = AppendFloat(AppendFloat(AppendBytes(dst, r.Key), r.Score), r.distance)
	return AppendBytes(AppendFloat(AppendInt(dst, int(r.sortKey.Kind)), r.sortKey.Number), r.sortKey.Text)
}

func (d *Decoder) row() (r row) {
	r.Key, r.Score, r.distance = string(d.Bytes()), d.Float(), d.Float()
	r.sortKey = index.Value{Kind: index.ValueKind(d.Int()), Number: d.Float(), Text: string(d.Bytes())}
	r.loaded = d.Bytes()
	return r
}
