package call

import (
	"errors"
	"strings"

	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/index"
)

// Info describes a part of an index, or the sum of several parts.
type Info struct {
	// Documents counts the indexed keys of the shards that the node serves. Size also covers replicas.
	Documents int
	Size      index.Size
	// Backfills is the number of backfills that are running. They have visited Scanned of their ToScan keys.
	Backfills, Scanned, ToScan int
	// Altering is the number of nodes on which queries still use the schema from before FT.ALTER.
	Altering int
	Failures Failures
	// Queries counts the calls that the node has coordinated, and Cursors those of its cursors that are open.
	Queries, Cursors int
	// AllCursors also counts the cursors of the other indexes that still exist.
	AllCursors int
}

// Failures counts the documents that could not be indexed. The zero value is empty. Use Add to make a copy.
type Failures struct {
	total   failure
	byField []failure // by the position in the schema, up to the last field that has failed
}

// failure is a number of failures, with the details of the last one.
type failure struct {
	count, time int
	reason, key string
}

// maxFailedKeyBytes limits how much of a key's name is kept.
const maxFailedKeyBytes = 1024

// Record counts an error of index.Analyze, at a time in Unix microseconds.
func (fs *Failures) Record(key string, err error, now int64) {
	f := failure{1, int(now), err.Error(), strings.Clone(key[:min(len(key), maxFailedKeyBytes)])}
	fs.total.add(f)
	if inField, ok := errors.AsType[*document.FieldError](err); ok {
		fs.field(inField.Field).add(f)
	}
}

// Count returns the number of failures.
func (fs *Failures) Count() int { return fs.total.count }

// CountIn returns the number of failures that a field has caused.
func (fs *Failures) CountIn(position int) int { return fs.field(position).count }

// Add adds the failures of other documents.
func (fs *Failures) Add(other Failures) {
	fs.total.add(other.total)
	for i, f := range other.byField {
		fs.field(i).add(f)
	}
}

func (fs *Failures) field(position int) *failure {
	for len(fs.byField) <= position {
		fs.byField = append(fs.byField, failure{})
	}
	return &fs.byField[position]
}

func (f *failure) add(other failure) {
	f.count += other.count
	if other.count > 0 && other.time >= f.time {
		f.time, f.reason, f.key = other.time, other.reason, other.key
	}
}

func (in *Info) counters() []*int {
	s := &in.Size
	return []*int{
		&in.Documents, &in.Backfills, &in.Scanned, &in.ToScan, &in.Queries, &in.Cursors, &s.Entries, &s.Terms,
		&s.Postings, &s.Positions, &s.EntryBytes, &s.TermBytes, &s.PostingBytes, &s.ColumnBytes, &s.VectorBytes,
		&s.ShapeBytes, &s.Unlinked, &s.Vectors, &in.AllCursors, &in.Altering,
	}
}

// Add adds another part. A term that both parts have counts twice.
func (in *Info) Add(other Info) {
	sums := in.counters()
	for i, n := range other.counters() {
		*sums[i] += *n
	}
	in.Failures.Add(other.Failures)
}

// Progress returns the fraction of the keys that has been indexed. It is 1 only if queries can use the whole index.
func (in *Info) Progress() float64 {
	if in.Backfills+in.Altering == 0 {
		return 1
	}
	return float64(in.Scanned) / float64(max(in.ToScan, in.Scanned+1))
}

// Append appends the encoding that DecodeInfo reads.
func (in *Info) Append(dst []byte) []byte {
	for _, n := range in.counters() {
		dst = AppendInt(dst, *n)
	}
	dst = in.Failures.total.append(dst)
	for _, f := range in.Failures.byField {
		dst = f.append(dst)
	}
	return dst
}

func (f *failure) append(dst []byte) []byte {
	return AppendBytes(AppendBytes(AppendInt(AppendInt(dst, f.count), f.time), f.reason), f.key)
}

// DecodeInfo decodes a message that consists of one Info.
func DecodeInfo(message []byte) (in Info, err error) {
	d := Decoder{Rest: message}
	for _, n := range in.counters() {
		*n = d.Int()
	}
	in.Failures.total = d.failure()
	for len(d.Rest) > 0 {
		in.Failures.byField = append(in.Failures.byField, d.failure())
	}
	return in, d.Err
}

func (d *Decoder) failure() failure {
	return failure{d.Int(), d.Int(), string(d.Bytes()), string(d.Bytes())}
}
