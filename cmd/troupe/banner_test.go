package main

import (
	"context"
	"strconv"
	"testing"
)

// TestBanner checks that the banner shows the bind address as given, and explains how each kind of client connects.
func TestBanner(t *testing.T) {
	ports := []string{strconv.Itoa(consecutivePorts(t, 1)), strconv.Itoa(consecutivePorts(t, 1))}
	ctx, stop := context.WithCancel(t.Context())
	var out syncBuffer
	done := make(chan error, 1)
	go func() {
		done <- runCommandTo(ctx, &out, "--isolated", "--bind", "0.0.0.0", "--port", ports[0], "--cluster-mode-port",
			ports[1])
	}()
	out.await(t, "Troupe is listening on 0.0.0.0:"+ports[0]+" with 16 shards.\n")
	out.await(t, "redis-cli -h 127.0.0.1 -p "+ports[0]+"\n")
	out.await(t, "port "+ports[1]+" for cluster-mode clients\n")
	out.await(t, "remote clients are refused (protected mode)")
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}
