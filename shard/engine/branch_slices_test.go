package engine_test

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/set"
	"github.com/troupedb/troupe/shard/types/zset"
)

// TestSlicedStoreIsAtomic verifies that a value stored in several steps is complete once the saga commits, and that an
// abort restores the old value.
func TestSlicedStoreIsAtomic(t *testing.T) {
	first, rest := zset.Entries{}.Add([]byte("a"), 1), zset.Entries{}.Add([]byte("b"), 1).Add([]byte("c"), 1)
	sets := [][]string{
		{set.StoreStep, "d", "*2\r\n$1\r\na\r\n$1\r\nb\r\n", "sunionstore"},
		{set.ExtendStep, "d", "*2\r\n$1\r\nb\r\n$1\r\nc\r\n"},
	}
	for _, c := range []struct {
		before, look, want string
		steps              [][]string
	}{
		{"SADD d old 1 2", "SCARD d", ":3", sets},
		{"SADD d 1", "SCARD d", ":3", sets},
		{"SET d old", "SCARD d", ":3", sets},
		{"DEL d", "SCARD d", ":3", sets},
		{"ZADD d 5 old", "ZRANGE d 0 -1", "*3 $1 a $1 b $1 c", [][]string{
			{"~zstore", "d", "zunionstore", string(first)}, {zset.ExtendStep, "d", string(rest)},
		}},
	} {
		t.Run(c.before, func(t *testing.T) {
			s := newTestShard(t)
			s.Do(c.before)
			before := s.Snapshot()
			store := func(saga engine.SagaID) {
				for _, strs := range c.steps {
					task, args := s.runTask(saga, 1), make([][]byte, len(strs))
					for i := range strs {
						args[i] = []byte(strs[i])
					}
					all := s.Table.All()
					info := all[slices.IndexFunc(all, func(info *command.Info) bool {
						return info.FullName == strs[0]
					})]
					task.Steps = []engine.SagaStep{{Cmd: info, Key: 1, Args: args}}
					s.Engine.HandleTask(task)
					if task.Result != engine.Ran {
						t.Fatalf("%s: task result %d", strs[0], task.Result)
					}
				}
			}
			store(5)
			s.abort(5)
			if s.Snapshot() != before {
				t.Errorf("got %s after the abort, want %s", s.Snapshot(), before)
			}
			store(6)
			s.commit(6)
			s.Expect(c.look, c.want)
			s.expectIdle()
		})
	}
}
