package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// TestLongCommandsAreAbandoned verifies that a command that exceeds Request.MaxElements has no effect other than
// reporting that it must wait.
func TestLongCommandsAreAbandoned(t *testing.T) {
	s := newTestShard(t)
	elements := ""
	for i := range 400 {
		elements += fmt.Sprint(" ", i+1000)
	}
	s.Do("SADD set" + elements)
	s.Do("RPUSH list" + elements)
	s.Do("ZADD zset" + strings.ReplaceAll(elements, " ", " 1 "))
	for _, c := range []struct {
		line  string
		waits bool
	}{
		{"SMEMBERS set", true},
		{"SISMEMBER set 1001", false},
		{"LRANGE list 0 -1", true},
		{"LRANGE list 0 9", false},
		{"LREM list 0 1000", true},
		{"LPOS list 1000 MAXLEN 10", false},
		{"LPOS list 1000", true},
		{"LINSERT list BEFORE 1000 x", true},
		{"ZRANGE zset 0 -1", true},
		{"ZRANGE zset 0 9", false},
		{"ZREMRANGEBYRANK zset 0 -1", true},
	} {
		before, commands := s.Snapshot(), s.Engine.Commands
		hits, _ := s.Engine.KS.Lookups()
		args := strings.Fields(c.line)
		r := &engine.Request{Key: 1, Out: &reply.Writer{}, Now: s.Now, MaxElements: 50, Slot: slot.Of([]byte(args[1]))}
		for _, w := range args {
			r.Args = append(r.Args, []byte(w))
		}
		r.Cmd, _ = s.Table.Resolve(r.Args)
		if waits := s.Engine.Handle(r); waits != c.waits {
			t.Errorf("%s: Handle returned %v", c.line, waits)
			continue
		}
		if hitsAfter, _ := s.Engine.KS.Lookups(); c.waits &&
			(len(r.Out.Buf) > 0 || s.Snapshot() != before || s.Engine.Commands != commands || hitsAfter != hits) {
			t.Errorf("%s had side effects before it was abandoned", c.line)
		}
		if r.MaxElements = 0; s.Engine.Handle(r) || len(r.Out.Buf) == 0 {
			t.Errorf("%s did not run without an element limit", c.line)
		}
	}
}
