package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// dumpName is the name of both servers' RDB file.
const dumpName = "dump.rdb"

// server is a synchronous connection that fails the test on errors.
type server struct {
	t *testing.T
	c *client.Conn
}

func dialServer(t *testing.T, s *target.Server) server {
	c, err := client.Dial(s.Addr, replyTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return server{t, c}
}

func (s server) do(args ...string) client.Value {
	s.t.Helper()
	v, err := s.c.Do(replyTimeout, args...)
	for end := time.Now().Add(replyTimeout); strings.HasPrefix(string(v.Text), "LOADING ") && time.Now().Before(end); {
		time.Sleep(10 * time.Millisecond)
		v, err = s.c.Do(replyTimeout, args...)
	}
	if err != nil || v.Kind == client.Error {
		s.t.Fatalf("%.80q: %v %v", args, v, err)
	}
	return v
}

// populate stores small and large keys of the core types in two databases, and loads a function.
func (s server) populate() {
	binary := "\x00\xff\r\n\x80"
	repeatArgs := func(n int, f func(i int) []string) (all []string) {
		for i := range n {
			all = append(all, f(i)...)
		}
		return all
	}
	s.do("FUNCTION", "LOAD", "REPLACE",
		"#!lua name=l\nredis.register_function('f', function() return 1 end) --"+strings.Repeat("ab", 99))
	add := func(args []string, extra ...string) { s.do(append(args, extra...)...) }
	for _, db := range []string{"0", "9"} {
		s.do("SELECT", db)
		for i, v := range []string{"", "1", "-129", "32768", "2147483648", "9223372036854775807", "9223372036854775808",
			"007", binary,
			strings.Repeat("ab", 40), strings.Repeat("x", 70_000), strings.Repeat("long "+binary, 200_000)} {
			s.do("SET", fmt.Sprint("string", i), v)
		}
		s.do("SET", binary, "named "+db)
		s.do("SET", "expires", "1", "PXAT", "99999999999999")
		for _, n := range []int{1, 100, 3000} {
			id := strconv.Itoa(n)
			add([]string{"RPUSH", "list" + id},
				repeatArgs(n, func(i int) []string { return []string{fmt.Sprint(i), "e" + binary + fmt.Sprint(i)} })...)
			add([]string{"SADD", "ints" + id},
				repeatArgs(n, func(i int) []string { return []string{fmt.Sprint(i * 70_000)} })...)
			add([]string{"SADD", "set" + id},
				repeatArgs(n, func(i int) []string { return []string{fmt.Sprint("m", i)} })...)
			add([]string{"HSET", "hash" + id},
				repeatArgs(n, func(i int) []string { return []string{fmt.Sprint("f", i), fmt.Sprint(i)} })...)
			add([]string{"ZADD", "zset" + id},
				repeatArgs(n, func(i int) []string {
					return []string{fmt.Sprint(float64(i) / 3), fmt.Sprint("m", i)}
				})...)
		}
		s.do("RPUSH", "listlong", strings.Repeat("y", 20_000), "short")
		s.do("ZADD", "zinf", "inf", "a", "-inf", "b", "0", "c")
		s.do("HSET", "hlong", "f", strings.Repeat("z", 100))
		s.do("EXPIREAT", "hash100", "99999999999")
	}
}

// contents returns a description of all keys and functions.
func (s server) contents() (all []string) {
	for _, db := range []string{"0", "9"} {
		s.do("SELECT", db)
		for _, k := range s.do("KEYS", "*").Elems {
			key := string(k.Text)
			all = append(all, fmt.Sprintf("%s %q %s %s %s", db, key, s.do("DEBUG", "DIGEST-VALUE", key).Elems[0].Text,
				s.do("OBJECT", "ENCODING", key).Text, s.do("PEXPIRETIME", key).Text))
		}
	}
	all = append(all, s.do("FUNCTION", "LIST", "WITHCODE").Format())
	slices.Sort(all)
	return all
}

// TestRDBFilesInteroperate checks that Troupe and redis-server load each other's RDB files, and that redis-check-rdb
// accepts Troupe's.
func TestRDBFilesInteroperate(t *testing.T) {
	slowtest.Skip(t)
	troupeDir, redisDir := t.TempDir(), t.TempDir()
	debug := []string{"--enable-debug-command", "yes", "--save", "3600 1"}
	redis := dialServer(t, target.StartRedis8(t, append(debug, "--dir", redisDir)...))
	redis.populate()
	redis.do("SAVE")
	want := redis.contents()
	if err := os.Rename(filepath.Join(redisDir, dumpName), filepath.Join(troupeDir, dumpName)); err != nil {
		t.Fatal(err)
	}
	node := dialServer(t, target.Start(t, target.Options{Args: debug, Dir: troupeDir}))
	expectSameKeys(t, "Troupe loading Redis's file", node.contents(), want)
	for range 2 { // the second round saves keys that Troupe created rather than loaded
		node.do("SAVE")
		if out, err := exec.Command("redis-check-rdb",
			filepath.Join(troupeDir, dumpName)).CombinedOutput(); err != nil {
			t.Errorf("redis-check-rdb: %v\n%s", err, out)
		}
		copied := t.TempDir()
		if err := os.Link(filepath.Join(troupeDir, dumpName), filepath.Join(copied, dumpName)); err != nil {
			t.Fatal(err)
		}
		expectSameKeys(t, "Redis loading Troupe's file",
			dialServer(t, target.StartRedis8(t, append(debug, "--dir", copied)...)).contents(), want)
		node.do("FLUSHALL")
		node.populate()
	}
}

func expectSameKeys(t *testing.T, label string, got, want []string) {
	t.Helper()
	for _, k := range got {
		if !slices.Contains(want, k) {
			t.Errorf("%s: unexpected or different key: %.200s", label, k)
		}
	}
	if len(got) != len(want) {
		t.Errorf("%s: %d keys, want %d", label, len(got), len(want))
	}
}

// Troupe writes RDB version 10 unless a value needs a later one, so its payloads are those of Redis 7.0.
func TestSmallDumpsEqualRedis7(t *testing.T) {
	slowtest.Skip(t)
	redis, node := dialServer(t, target.StartRedis(t)), dialServer(t, target.Start(t, target.Options{}))
	for _, write := range [][]string{
		{"SET", "k", "1"}, {"SET", "k", "-129"}, {"SET", "k", "70000"}, {"SET", "k", "9223372036854775807"},
		{"SET", "k", "short text"}, {"SET", "k", ""}, {"RPUSH", "k", "a", "1", "b", "2"},
		{"HSET", "k", "f", "v", "1", "2"}, {"SADD", "k", "1", "2", "70000"}, {"SADD", "k", "x"},
		{"ZADD", "k", "1", "a", "2.5", "b"},
	} {
		dump := func(s server) string {
			s.do("DEL", "k")
			s.do(write...)
			return string(s.do("DUMP", "k").Text)
		}
		if got, want := dump(node), dump(redis); got != want {
			t.Errorf("after %q: got %q, want %q", write, got, want)
		}
	}
}
