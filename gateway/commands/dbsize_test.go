package commands_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/troupedb/troupe/cmd/server/servertest"
)

// DBSIZE reads key counts that the shards maintain. It must agree with KEYS after every kind of command that adds or
// removes keys.
func TestDBSizeMatchesKeys(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	for _, line := range []string{
		"MSET a 1 b 2 c 3 d 4", "SET a 5", "DEL a", "RENAME b e", "COPY c f", "COPY c g DB 3", "MOVE d 3",
		"RPUSH l x y",
		"LPOP l 2", "SADD s 1", "SPOP s", "EXPIRE c 0", "EVAL redis.call('set',KEYS[1],1) 1 h",
		"EVAL redis.call('set',ARGV[1],1) 0 undeclared", "SWAPDB 0 3", "FLUSHDB", "SET a 1", "SWAPDB 0 3", "GETDEL e",
		"SELECT 3",
		"MSET a 1 b 2", "SELECT 0", "SUNIONSTORE a nothing", "ZADD z 1 m", "ZREMRANGEBYRANK z 0 -1", "FLUSHALL",
		"SET x 1",
	} {
		c.Send(line)
		c.Read()
		for db := range 2 {
			c.Send(fmt.Sprint("SELECT ", db*3))
			c.Read()
			c.Send("KEYS *")
			keys := c.Read()
			c.Send("DBSIZE")
			size := c.Read()
			keyCount := strings.Count(keys, `"`) / 2
			if size != fmt.Sprint(":", keyCount) {
				t.Errorf("after %s: DBSIZE in database %d is %s, but KEYS returns %s", line, db*3, size, keys)
			}
		}
		c.Send("SELECT 0")
		c.Read()
	}
}

// Writers add and remove keys in pairs, so DBSIZE must never return an odd number.
func TestDBSizeIsAtomicWithTransactions(t *testing.T) {
	node := servertest.Start(t)
	var writers sync.WaitGroup
	for w := range 4 {
		c := servertest.Dial(t, node)
		writers.Go(func() {
			for range 400 {
				for _, line := range []string{
					"MSET a%[1]d 1 b%[1]d 1", "DEL a%[1]d b%[1]d",
					"EVAL redis.call('set',KEYS[1],1)redis.call('set',ARGV[1],1) 1 c%[1]d d%[1]d",
					"UNLINK c%[1]d d%[1]d",
				} {
					c.Send(fmt.Sprintf(line, w))
					c.Read()
				}
			}
		})
	}
	done := make(chan struct{})
	go func() { writers.Wait(); close(done) }()
	c := servertest.Dial(t, node)
	for polling := true; polling; {
		select {
		case <-done:
			polling = false
		default:
		}
		c.Send("DBSIZE")
		if size := c.Read(); strings.ContainsAny(size[len(size)-1:], "13579") {
			t.Fatalf("DBSIZE counted part of a transaction: %s", size)
		}
	}
	c.Send("DBSIZE")
	if c.Read() != ":0" {
		t.Error("DBSIZE is not 0 after all keys were deleted")
	}
}
