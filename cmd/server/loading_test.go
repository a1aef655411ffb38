package server_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
)

// TestLoading verifies that a node returns LOADING while it waits for peers. Clients that keep retrying must be served
// once the node is ready, whichever command they are running at that moment.
func TestLoading(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	for _, portable := range []bool{false, true} {
		t.Run(fmt.Sprint("portable-", portable), func(t *testing.T) {
			configs := bootstrapConfigs(t, 2)
			configs[0].Port, configs[0].Portable = freePorts(t, 1)[0], portable
			joined := make(chan *server.Node, 2)
			join := func(cfg server.Config) {
				ctx, cancel := context.WithTimeout(t.Context(), clusterTimeout) // in case the other node fails to start
				defer cancel()
				node, err := server.Join(ctx, cfg)
				if err != nil {
					t.Error(err)
				}
				joined <- node
			}
			go join(configs[0])
			var refused, served sync.WaitGroup
			for i := range 8 {
				refused.Add(1)
				served.Go(func() { retryUntilServed(t, fmt.Sprint("127.0.0.1:", configs[0].Port), i, refused.Done) })
			}
			refused.Wait()
			go join(configs[1])
			served.Wait()
			for range 2 {
				if node := <-joined; node != nil {
					defer node.Stop()
				}
			}
		})
	}
}

// retryUntilServed retries a command until it succeeds. It calls onLoading on the first LOADING error.
func retryUntilServed(t *testing.T, addr string, i int, onLoading func()) {
	c := redis.NewClient(&redis.Options{Addr: addr, PoolSize: 1 + i%2, MaxRetries: -1, ReadTimeout: clusterTimeout})
	defer c.Close()
	notifyOnce := sync.OnceFunc(onLoading)
	defer notifyOnce()
	for end := time.Now().Add(clusterTimeout); ; {
		err := c.Set(t.Context(), fmt.Sprint("k", i), i, 0).Err()
		switch {
		case err == nil:
			if got := c.Get(t.Context(), fmt.Sprint("k", i)).Val(); got != fmt.Sprint(i) {
				t.Errorf("k%d is %q", i, got)
			}
			return
		case strings.HasPrefix(err.Error(), "LOADING "):
			notifyOnce()
		case !strings.Contains(err.Error(), "refused") || time.Now().After(end):
			t.Error(err)
			return
		}
		if info, err := c.Info(t.Context()).Result(); err == nil && !strings.Contains(info, "loading:") {
			t.Error("INFO: ", info)
		}
		c.ClientList(t.Context())
	}
}

// TestConsoleWhileLoading verifies that the console and the metrics respond while the node waits for peers and opens
// its shards. It is most useful under the race detector.
func TestConsoleWhileLoading(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	configs := bootstrapConfigs(t, 2)
	port := freePorts(t, 1)[0]
	configs[0].Console, configs[0].Logger =
		server.ConsoleConfig{Port: port, Explicit: true}, slog.New(slog.DiscardHandler)
	joined := make(chan *server.Node, 2)
	join := func(cfg server.Config) {
		node, err := server.Join(t.Context(), cfg)
		if err != nil {
			t.Error(err)
		}
		joined <- node
	}
	status := func(path string) int {
		r, err := http.Get(fmt.Sprint("http://127.0.0.1:", port, path))
		if err != nil {
			return 0
		}
		defer r.Body.Close()
		_, _ = io.Copy(io.Discard, r.Body)
		return r.StatusCode
	}
	go join(configs[0])
	end := time.Now().Add(clusterTimeout)
	for status("/ready") != http.StatusServiceUnavailable && time.Now().Before(end) {
		time.Sleep(time.Millisecond)
	}
	go join(configs[1])
	var pollers sync.WaitGroup
	for _, path := range []string{"/metrics", "/view", "/key-patterns", "/commands"} {
		pollers.Go(func() {
			for status("/ready") != http.StatusOK {
				if code := status(path); code != http.StatusOK || time.Now().After(end) {
					t.Errorf("%s: got status %d while the node was not ready", path, code)
					return
				}
			}
		})
	}
	pollers.Wait()
	for range 2 {
		if node := <-joined; node != nil {
			defer node.Stop()
		}
	}
}
