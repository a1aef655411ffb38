package backup_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
)

// TestFlushWithHungStore verifies in virtual time that each kind of flush waits for the store, but only for a second.
func TestFlushWithHungStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var outage fixture
		f := startSimulated(t, hangingStore{&objectstoretest.Memory{}, &outage})
		f.SendArgs("FUNCTION", "LOAD",
			"#!lua name=lib\nredis.register_function('f', function() return redis.call('FLUSHALL') end)")
		f.Read()
		for _, commands := range []string{
			"FLUSHALL", "FLUSHDB;FLUSHDB;FLUSHALL", "FCALL f 0", "MULTI;FLUSHALL;EXEC", "FUNCTION FLUSH",
		} {
			f.Expect("SET k 1", "+OK")
			time.Sleep(3 * time.Second)
			f.awaitKey("k")
			hung, began := make(chan struct{}), time.Now()
			outage.hung.Store(&hung)
			for command := range strings.SplitSeq(commands, ";") {
				f.Match(command, "^[^-]")
			}
			if took := time.Since(began); took < time.Second/2 || took > time.Second {
				t.Errorf("%s took %v", commands, took)
			}
			close(hung)
		}
	})
}
