package troupetest_test

import (
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/cmd/troupetest"
)

func TestVisits(t *testing.T) {
	t.Parallel()
	node := troupetest.Start(t, troupetest.Setting{Name: "maxmemory", Value: "64mb"})
	client := redis.NewClient(&redis.Options{Addr: node.Addr()})
	defer client.Close()

	if visits, err := client.Incr(t.Context(), "visits").Result(); err != nil || visits != 1 {
		t.Fatalf("got %d, %v; want 1", visits, err)
	}
}
