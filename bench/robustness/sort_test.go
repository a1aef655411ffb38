package robustness

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	sortSteps = 150
	// sortLong is the length of a large collection. It exceeds both SORT's per-round read limit and its limit for
	// running on an event loop.
	sortLong = 40_000
)

// compareSorts runs random SORT commands over random data on both servers and compares the replies.
func compareSorts(t *testing.T, redisAddr, addr string, seed uint64) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 1))
	var servers [2]*client.Conn
	for i, a := range []string{redisAddr, addr} {
		c, err := client.Dial(a, waitTimeout)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		servers[i] = c
	}
	expectSame := func(args ...string) {
		t.Helper()
		want, got := do(t, servers[0], args...), do(t, servers[1], args...)
		if got != want {
			if len(args) > 20 {
				args = args[:20]
			}
			t.Fatalf("-seed %d: %s\n got %.2000s\nwant %.2000s", seed, strings.Join(args, " "), got, want)
		}
	}
	expectSame("FLUSHALL")
	populateSortData(rng, expectSame, "", 1+rng.IntN(300))
	for range sortSteps {
		expectSame(randomSort(rng, "")...)
	}
	populateSortData(rng, expectSame, "long", sortLong)
	for range 4 {
		expectSame(randomSort(rng, "long")...)
	}
	expectSame("LRANGE", "dlong", "0", "-1")
	expectSame("FLUSHALL")
}

// populateSortData creates a list, a set and a sorted set of n numbers, and BY and GET keys for most of the numbers.
// The t_* keys exist for every element and have distinct values, because redis-server does not define the order of
// equal values.
func populateSortData(rng *rand.Rand, expectSame func(...string), name string, n int) {
	const limit = 1000 // elements per command
	for from := 0; from < n; from += limit {
		list, set, zset := []string{"RPUSH", "l" + name}, []string{"SADD", "s" + name}, []string{"ZADD", "z" + name}
		texts := []string{"MSET"}
		for i := from; i < min(from+limit, n); i++ {
			e := strconv.Itoa(i * 7919 % n)
			list, set = append(list, e, strconv.Itoa(rng.IntN(n))), append(set, e)
			zset = append(zset, fmt.Sprintf("%.2f", rng.Float64()*100), e)
			texts = append(texts, "t_"+e, fmt.Sprint(rng.IntN(100), "x", e))
			if rng.IntN(4) > 0 {
				texts = append(texts, "w_"+e, fmt.Sprintf("%.*f", rng.IntN(3), rng.Float64()*float64(n)/2))
			}
			if i < limit/4 {
				expectSame("HSET", "h_"+e, "n", strconv.Itoa(rng.IntN(n)), "t", "text"+e)
			}
		}
		expectSame(list...)
		expectSame(set...)
		expectSame(zset...)
		expectSame(texts...)
	}
}

func randomSort(rng *rand.Rand, name string) []string {
	pick := func(from ...string) []string { return strings.Fields(from[rng.IntN(len(from))]) }
	from := pick("l", "s", "z")[0]
	args := append([]string{"SORT", from + name}, pick("", "", "DESC", "ASC", "desc")...)
	args = append(args,
		pick("", "BY w_*", "BY w_*", "BY h_*->n", "BY h_*->none", "BY t_* ALPHA", "ALPHA", "BY none_*")...)
	if from != "s" && rng.IntN(6) == 0 {
		args = append(args, "BY", "nosort")
	}
	if rng.IntN(2) == 0 {
		args = append(args, "LIMIT", strconv.Itoa(rng.IntN(320)-10), strconv.Itoa(rng.IntN(100)-5))
	}
	for range rng.IntN(4) {
		args = append(args,
			pick("GET #", "GET w_*", "GET h_*->n", "GET h_*->t", "GET h_*", "GET constant", "GET t_*")...)
	}
	if rng.IntN(5) == 0 {
		args = append(args, "STORE", "d"+name)
	}
	return args
}
