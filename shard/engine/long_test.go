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
func TestLongCommandsLeaveTheLoop(t *testing.T) {
	p := newTestShard(t)
	elements := ""
	for i := range 400 {
		elements += fmt.Sprint(" ", i+1000)
	}
	p.Do("SADD set" + elements)
	p.Do("RPUSH list" + elements)
	p.Do("ZADD zset" + strings.ReplaceAll(elements, " ", " 1 "))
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
		was, commands := p.Snapshot(), p.Engine.Commands
		hits, _ := p.Engine.KS.Lookups()
		args := strings.Fields(c.line)
		r := &engine.Request{Key: 1, Out: &reply.Writer{}, Now: p.Now, MaxElements: 50, Slot: slot.Of([]byte(args[1]))}
		for _, w := range args {
			r.Args = append(r.Args, []byte(w))
		}
		r.Cmd, _ = p.Table.Resolve(r.Args)
		if waits := p.Engine.Handle(r); waits != c.waits {
			t.Errorf("%s: Handle returned %v", c.line, waits)
			continue
		}
		if now, _ := p.Engine.KS.Lookups(); c.waits &&
			(len(r.Out.Buf) > 0 || p.Snapshot() != was || p.Engine.Commands != commands || now != hits) {
			t.Errorf("%s had side effects before it was abandoned", c.line)
		}
		if r.MaxElements = 0; p.Engine.Handle(r) || len(r.Out.Buf) == 0 {
			t.Errorf("%s did not run without an element limit", c.line)
		}
	}
}
