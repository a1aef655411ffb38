package call

import (
	"bytes"
	"cmp"
	"slices"
	"time"
	"unsafe"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

// tagValues is the Call for FT.TAGVALS. Each part sends its tags in pages, of which only the last is below PageBytes.
type tagValues struct{ request index.Request }

// ParseTagValues is the Parser of FT.TAGVALS.
func ParseTagValues(def *schema.Index, args [][]byte, _ Env) (Call, error) {
	f := def.Field(string(args[2]))
	switch {
	case f == nil:
		return nil, reply.Error("No such field")
	case f.Type != schema.Tag:
		return nil, reply.Error("Not a tag field")
	}
	all := &query.Query{Root: query.NewNode(query.Everything)}
	return &tagValues{index.Request{Query: all, Scorer: index.Unscored, TagsOf: f}}, nil
}

func (c *tagValues) Requests() []*index.Request { return []*index.Request{&c.request} }
func (c *tagValues) Timeout() time.Duration     { return 0 }
func (c *tagValues) NewServer(r Reader) Server  { return &tagServer{reader: r} }

func (c *tagValues) Coordinate(parts Parts, budget *work.Budget, out *reply.Writer) error {
	tags, err := gatherTags(parts, budget)
	if err != nil {
		return err
	}
	err = work.Sort(budget, tags, func(a, b []byte) (order, cost int) {
		return bytes.Compare(a, b), 1 + len(a)/bytesPerWork
	})
	tags = slices.CompactFunc(tags, bytes.Equal)
	out.Set(len(tags))
	for i := 0; err == nil && i < len(tags) && !out.Exceeded(); i++ {
		out.Bulk(tags[i])
		err = budget.Spend(1 + len(tags[i])/bytesPerWork)
	}
	return err
}

func gatherTags(parts Parts, budget *work.Budget) (tags [][]byte, _ error) {
	const sliceBytes = int(unsafe.Sizeof(tags))
	for requests := slices.Repeat([][]byte{{opList}}, parts.Len()); argbuf.Size(requests) > 0; {
		pages, err := parts.Round(requests)
		if err != nil {
			return nil, err
		}
		for part, page := range pages {
			d, added := Decoder{Rest: page}, 0
			for ; len(d.Rest) > 0; added++ {
				tags = append(tags, d.Bytes())
			}
			if err := cmp.Or(d.Err, budget.Reserve(len(page)+added*sliceBytes), budget.Spend(added)); err != nil {
				return nil, err
			}
			if len(page) < PageBytes {
				requests[part] = nil
			}
		}
	}
	return tags, nil
}

type tagServer struct {
	reader     Reader
	hasMatched bool
	unsent     []string
}

func (s *tagServer) Serve(_ []byte, budget *work.Budget) (page []byte, _ error) {
	if !s.hasMatched {
		result, err := s.reader.Match(0)
		if err != nil {
			return nil, err
		}
		s.unsent, s.hasMatched = result.Tags, true
	}
	for len(s.unsent) > 0 && len(page) < PageBytes {
		page, s.unsent = AppendBytes(page, s.unsent[0]), s.unsent[1:]
	}
	return page, budget.Spend(len(page) / bytesPerWork)
}
