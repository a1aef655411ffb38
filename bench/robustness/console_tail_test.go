package robustness

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/admin/live"
)

var liveRounds = flag.Int("live.rounds", 0, "number of 9-second rounds of TestLiveViewLatency (0 skips the test)")

// liveStream is a live view, read as the console's page reads it.
type liveStream struct {
	t      *testing.T
	body   io.Closer
	events *json.Decoder
}

type liveEvent struct {
	live.Update
	End string
}

// openLive opens a live view on the console at base, and waits until it has started. If the console refuses, it
// returns nil and the reason.
func openLive(t *testing.T, base, token, query string) (s *liveStream, refusal string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, base+"/tail?"+query, nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	if resp.StatusCode != http.StatusOK {
		text, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return nil, string(text)
	}
	s = &liveStream{t, resp.Body, json.NewDecoder(resp.Body)}
	s.next()
	return s, ""
}

func mustOpenLive(t *testing.T, base, token, query string) *liveStream {
	t.Helper()
	s, refusal := openLive(t, base, token, query)
	if s == nil {
		t.Fatalf("%s: %s", query, refusal)
	}
	return s
}

func (s *liveStream) next() (e liveEvent) {
	s.t.Helper()
	if err := s.events.Decode(&e); err != nil {
		s.t.Fatal(err)
	}
	return e
}

// expect checks that the next lines are the wanted ones.
func (s *liveStream) expect(want ...string) {
	s.t.Helper()
	var got []string
	for !slices.Contains(got, want[len(want)-1]) {
		for _, line := range s.next().Lines {
			got = append(got, strings.Join(line.Args, " "))
		}
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("the view shows %q, want %q", got, want)
	}
}

// end returns the reason for which the node ends the view.
func (s *liveStream) end() (reason string) {
	for reason == "" {
		reason = s.next().End
	}
	return reason
}

// liveToken logs in to the console at base.
func liveToken(t *testing.T, base, user, password string) string {
	t.Helper()
	resp, err := http.Post(base+"/login", "application/json",
		strings.NewReader(fmt.Sprintf(`{"user":%q,"password":%q}`, user, password)))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var login struct{ Token string }
	if err := json.NewDecoder(resp.Body).Decode(&login); err != nil {
		t.Fatal(err)
	}
	return login.Token
}

// TestLiveViewPermissions checks that a live view shows the traffic of another node, but nothing that its user may not
// read, and that it ends when the user loses access.
func TestLiveViewPermissions(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	c := newCluster(t, 2)
	c.pass = "s3cret"
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	a, b, base := c.nodes[0], c.nodes[1], c.nodes[0].consoleURL()
	a.mustDo("ACL", "SETUSER", "one", "on", ">p", "~mine:*", "&mine:*", "+info", "(+publish &theirs:*)",
		"(~* +strlen)")
	admin, one := liveToken(t, base, "default", c.pass), liveToken(t, base, "one", "p")
	for query, want := range map[string]string{
		"show=commands&seconds=60":  "may not run MONITOR",
		"show=messages&seconds=60":  "may not run PSUBSCRIBE",
		"show=commands&seconds=901": "seconds must be from 1 to 900",
		"show=keys&seconds=60":      "show must be",

		"show=commands&seconds=60&filter=" + strings.Repeat("x", 257): "256 bytes",
	} {
		if _, refusal := openLive(t, base, one, query); !strings.Contains(refusal, want) {
			t.Errorf("%s: got %q, want %q", query, refusal, want)
		}
	}

	all := mustOpenLive(t, base, admin, "show=commands&seconds=60")
	guess := mustOpenLive(t, base, admin, "show=commands&seconds=60&filter=s3c")
	b.mustDo("CONFIG", "SET", "masterauth", "s3cret")
	b.mustDo("SET", "S3Cond\xff", strings.Repeat("v", 130))
	set := `SET S3Cond\xff ` + strings.Repeat("v", 128) + "... (2 more bytes)"
	all.expect("AUTH (redacted)", "AUTH (redacted)", set)
	guess.expect(set)

	a.mustDo("ACL", "SETUSER", "one", "+monitor", "+psubscribe")
	c.await("the other node to know the user's permissions", func() string {
		if got := b.mustDo("ACL", "DRYRUN", "one", "MONITOR"); got != "OK" {
			return got
		}
		return ""
	})
	commands := mustOpenLive(t, base, one, "show=commands&seconds=60")
	messages := mustOpenLive(t, base, one, "show=messages&seconds=60")
	for _, line := range []string{
		"SET theirs:1 v", "MSET mine:1 v theirs:1 v", "KEYS theirs:*", "EVAL return(1) 1 mine:1 theirs:1",
		"SORT mine:list BY theirs:*", "PUBLISH theirs:news a", "SPUBLISH mine:shard b", "PUBLISH mine:news c",
		"EVAL redis.call('PUBLISH','mine:news','d') 0", "MGET mine:1 mine:2",
	} {
		b.mustDo(strings.Fields(line)...)
	}
	commands.expect("MGET mine:1 mine:2")
	messages.expect("mine:news c", "mine:news d")
	if got := b.mustDo("PUBLISH", "mine:news", "e"); got != "0" {
		t.Errorf("PUBLISH counts %s receivers, but a view is not one", got)
	}

	a.mustDo("ACL", "SETUSER", "reader", "on", ">p", "~*", "&mine:*", "+info", "+monitor", "(+publish &*)")
	reader := mustOpenLive(t, base, liveToken(t, base, "reader", "p"), "show=commands&seconds=60&filter=news")
	a.mustDo("PUBLISH", "theirs:news", "f")
	a.mustDo("PUBLISH", "mine:news", "g")
	reader.expect("PUBLISH mine:news g")

	a.mustDo("ACL", "SETUSER", "one", "-monitor")
	if got := commands.end(); got != "your user has lost access" {
		t.Errorf("without MONITOR, the view ended because %s", got)
	}
	a.mustDo("ACL", "DELUSER", "one")
	if got := messages.end(); got != "your user has lost access" {
		t.Errorf("without its user, the view ended because %s", got)
	}
}

// TestLiveViewEnds checks that a view ends at its time limit, when its browser disconnects, and when the node that
// serves it stops responding.
func TestLiveViewEnds(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 3)
	a, first, second := c.nodes[0], c.nodes[0].consoleURL(), c.nodes[1].consoleURL()
	if got := mustOpenLive(t, first, "", "show=commands&seconds=1").end(); got != "the time limit was reached" {
		t.Errorf("the view ended because %s", got)
	}
	const query, maxViews = "show=messages&seconds=900", 8
	awaitView := func(base string) (s *liveStream) {
		c.await("room for a view", func() (refusal string) {
			s, refusal = openLive(t, base, "", query)
			return refusal
		})
		return s
	}
	var views []*liveStream
	for range maxViews {
		views = append(views, awaitView(first))
	}
	if _, refusal := openLive(t, second, "", query); !strings.Contains(refusal, "too many live views") {
		t.Errorf("one more view was refused with %q", refusal)
	}
	views[0].body.Close()
	remaining := awaitView(second)

	a.signal(syscall.SIGSTOP)
	defer a.signal(syscall.SIGCONT)
	for missing := []string(nil); !slices.Contains(missing, a.name); {
		missing = remaining.next().Missing
	}
	for range maxViews - 1 {
		awaitView(second)
	}
}

// TestLiveViewLatency measures the p99 of a client that sends one GET at a time to a cluster under load, with and
// without a live view. The settings alternate, so that a change in the machine's speed affects all of them. The test
// reads the view itself, because a browser would normally run on another machine.
func TestLiveViewLatency(t *testing.T) {
	if *liveRounds == 0 {
		t.Skip("set -live.rounds to run this benchmark")
	}
	const period, maxSlowdown = 3 * time.Second, 1.5
	c := startCluster(t, 3)
	base, probe := c.nodes[0].consoleURL(), dial(t, c.nodes[0].addr())
	commands := startPipelinedLoad(c)
	settings := []struct {
		name, query string
		p99s        []time.Duration
		commands    int64
		ratio       int64
	}{
		{name: "no view"},
		{name: "all commands", query: "show=commands&seconds=900"},
		{name: "rare filter", query: "show=commands&seconds=900&filter=key:4242"},
	}
	for range *liveRounds {
		for i := range settings {
			s := &settings[i]
			var reading sync.WaitGroup
			var view *liveStream
			if s.query != "" {
				view = mustOpenLive(t, base, "", s.query)
				reading.Go(func() {
					for e := (liveEvent{}); view.events.Decode(&e) == nil; { // Closing the body ends the loop.
						s.ratio = max(s.ratio, e.Ratio)
					}
				})
			}
			var latencies []time.Duration
			before := commands.Load()
			for end := time.Now().Add(period); time.Now().Before(end); {
				start := time.Now()
				do(t, probe, "GET", fmt.Sprint("key:", len(latencies)))
				latencies = append(latencies, time.Since(start))
			}
			s.commands += commands.Load() - before
			if view != nil {
				view.body.Close()
				reading.Wait()
			}
			slices.Sort(latencies)
			s.p99s = append(s.p99s, latencies[len(latencies)*99/100])
		}
	}
	median := func(list []time.Duration) time.Duration { return slices.Sorted(slices.Values(list))[len(list)/2] }
	for _, s := range settings {
		slowdown := float64(median(s.p99s)) / float64(median(settings[0].p99s))
		t.Logf("%-12s median p99 %v (%.2f times), %.0f commands/s, sampled 1 in %d; p99 of each round: %v", s.name,
			median(s.p99s), slowdown, float64(s.commands)/period.Seconds()/float64(*liveRounds), max(s.ratio, 1),
			s.p99s)
		if slowdown > maxSlowdown {
			t.Errorf("%s: the p99 rose by more than %v times", s.name, maxSlowdown)
		}
	}
}

// startPipelinedLoad sends pipelines of SET and GET to every node, as fast as it replies, until the test ends. It
// returns the number of commands completed so far.
func startPipelinedLoad(c *cluster) *atomic.Int64 {
	const depth, keys = 32, 100_000
	var commands atomic.Int64
	var running sync.WaitGroup
	ctx, value := c.t.Context(), strings.Repeat("v", 64)
	for _, n := range c.nodes {
		client := n.client(1)
		running.Go(func() {
			for ctx.Err() == nil {
				pipe := client.Pipeline()
				for range depth / 2 {
					key := fmt.Sprint("key:", rand.IntN(keys))
					pipe.Set(ctx, key, value, 0)
					pipe.Get(ctx, key)
				}
				if _, err := pipe.Exec(context.WithoutCancel(ctx)); err != nil {
					c.t.Error(err)
					return
				}
				commands.Add(depth)
			}
		})
	}
	c.t.Cleanup(running.Wait)
	return &commands
}
