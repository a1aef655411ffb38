//go:build unix

package server_test

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/shard/reply"
)

// BenchmarkCluster sends pipelines of 16 commands with random keys to three in-process nodes. With -cpuprofile it shows
// the total cost of a command across all nodes.
func BenchmarkCluster(b *testing.B) {
	const pipeline, connections, keys = 16, 8, 1000000
	for _, kind := range []struct {
		name   string
		keys   int
		pair   bool
		shards int
	}{
		{"GET", 1, false, 16}, {"SET", 1, true, 16}, {"MGET", 10, false, 16}, {"MSET", 10, true, 16},
		{"MGET", 10, false, 256}, {"MSET", 10, true, 256},
	} {
		b.Run(fmt.Sprint(kind.name, "/", kind.shards), func(b *testing.B) {
			nodes, _ := startStaticCluster(b, 3, kind.shards, false)
			var conns []*loadConn
			for i := range connections {
				c, err := net.Dial("tcp", nodes[i%3].Addr().String())
				if err != nil {
					b.Fatal(err)
				}
				b.Cleanup(func() { c.Close() })
				conns = append(conns, &loadConn{conn: c, in: bufio.NewReader(c)})
			}
			r := rand.New(rand.NewPCG(1, 2))
			for _, c := range conns {
				for range 64 {
					var batch []byte
					for range pipeline {
						batch = appendCommand(batch, r, kind.name, kind.keys, kind.pair, keys)
					}
					c.batches = append(c.batches, batch)
				}
			}
			b.ResetTimer()
			before := processCPU(b)
			for n := 0; n < b.N; n += pipeline * connections {
				for _, c := range conns {
					c.send(b, n/(pipeline*connections))
				}
				for _, c := range conns {
					c.receive(b, pipeline)
				}
			}
			b.ReportMetric(float64((processCPU(b)-before).Nanoseconds())/float64(b.N), "cpu-ns/op")
		})
	}
}

// processCPU returns the CPU time used so far by this process, which includes all nodes and the client.
func processCPU(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// loadConn is a connection with pre-encoded batches of commands.
type loadConn struct {
	conn    net.Conn
	in      *bufio.Reader
	batches [][]byte
}

func (c *loadConn) send(b *testing.B, i int) {
	if _, err := c.conn.Write(c.batches[i%len(c.batches)]); err != nil {
		b.Fatal(err)
	}
}

// receive reads n replies.
func (c *loadConn) receive(b *testing.B, n int) {
	for range n {
		if err := reply.Skip(c.in); err != nil {
			b.Fatal(err)
		}
	}
}

func appendCommand(dst []byte, r *rand.Rand, name string, keys int, withValues bool, keyRange int) []byte {
	w := reply.Writer{Buf: dst}
	args := 1 + keys
	if withValues {
		args += keys
	}
	w.Array(args)
	w.Bulk([]byte(name))
	for range keys {
		w.Bulk(fmt.Appendf(nil, "key:%012d", r.IntN(keyRange)))
		if withValues {
			w.Bulk(make([]byte, 64))
		}
	}
	return w.Buf
}

// BenchmarkSort measures SORT of 10,000 keys by a hash field, on one and on three in-process nodes.
func BenchmarkSort(b *testing.B) {
	const keys = 10_000
	for _, nodes := range []int{1, 3} {
		for _, limit := range []string{"", " LIMIT 0 10"} {
			b.Run(fmt.Sprint(nodes, limit), func(b *testing.B) {
				all, _ := startStaticCluster(b, nodes, 16, false)
				conn, err := net.Dial("tcp", all[0].Addr().String())
				if err != nil {
					b.Fatal(err)
				}
				b.Cleanup(func() { conn.Close() })
				c := &loadConn{conn: conn, in: bufio.NewReader(conn)}
				do := func(args ...string) {
					w := reply.Writer{}
					w.Array(len(args))
					for _, arg := range args {
						w.Bulk([]byte(arg))
					}
					c.batches = [][]byte{w.Buf}
					c.send(b, 0)
					c.receive(b, 1)
				}
				r := rand.New(rand.NewPCG(1, 2))
				for i := range keys {
					key := strconv.Itoa(i)
					do("HSET", "h:"+key, "f", strconv.Itoa(r.IntN(1e6)), "g", "name"+key)
					do("RPUSH", "list", key)
				}
				args := strings.Fields("SORT list BY h:*->f GET # GET h:*->g" + limit)
				b.ResetTimer()
				b.ReportAllocs()
				before := processCPU(b)
				for range b.N {
					do(args...)
				}
				b.ReportMetric(float64((processCPU(b)-before).Nanoseconds())/float64(b.N), "cpu-ns/op")
			})
		}
	}
}
