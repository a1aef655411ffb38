package importer

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/rdb"
)

// fromScratch is the position of a replica that has nothing.
var fromScratch = position{"?", -2}

// psync connects to a master as a replica that has its stream up to a position. If the master cannot go on from there, full is
// true, and a snapshot comes that is exact at the returned position. With snapshotOnly no stream needs to follow.
func (o *origin) psync(ctx context.Context, addr string, has position, snapshotOnly bool) (s *server, at position, full bool, err error) {
	if s, err = o.dial(ctx, addr); err != nil {
		return nil, at, false, err
	}
	// Old servers refuse options that they do not know, and a broken link shows with PSYNC.
	_, _ = s.do("REPLCONF", "listening-port", strconv.Itoa(o.srv.Ports.Plain.Number))
	_, _ = s.do("REPLCONF", "capa", "eof", "capa", "psync2")
	if snapshotOnly {
		_, _ = s.do("REPLCONF", "rdb-only", "1")
	}
	s.timeout = o.srv.Limits.Load().Timeout
	text, err := s.do("PSYNC", has.id, strconv.FormatInt(has.offset+1, 10))
	if id, resumes := strings.CutPrefix(text, "CONTINUE"); resumes && has != fromScratch {
		return s, position{cmp.Or(strings.TrimSpace(id), has.id), has.offset}, false, nil
	}
	if _, unread := fmt.Sscanf(text, "FULLRESYNC %s %d", &at.id, &at.offset); unread != nil {
		s.close()
		return nil, at, false, cmp.Or(err, fmt.Errorf("%s answers PSYNC with %.80q", addr, text))
	}
	return s, at, true, nil
}

// snapshot waits for the master's snapshot, has read read it, and returns the stream behind it.
func (s *server) snapshot(read func(io.Reader) (*rdb.Summary, error)) (rest io.Reader, err error) {
	line, err := readLine(s.in)
	if err != nil {
		return nil, err
	}
	head := string(line)
	if head[0] != '$' {
		return nil, fmt.Errorf("%s sends no snapshot, but %.200q", s.addr, head)
	}
	sum, err := read(s.in)
	if err != nil {
		return nil, err
	}
	rest = io.MultiReader(bytes.NewReader(sum.Rest), s.in)
	end := "$" + strconv.FormatInt(sum.Bytes, 10)
	if mark, marked := strings.CutPrefix(head, "$EOF:"); marked { // the master did not know the length before
		again := make([]byte, len(mark))
		if _, err := io.ReadFull(rest, again); err != nil {
			return nil, err
		}
		end = "$EOF:" + string(again)
	}
	if end != head {
		return nil, fmt.Errorf("the snapshot of %s does not end where it should", s.addr)
	}
	return rest, nil
}
