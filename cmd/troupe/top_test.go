package main

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// TestTop checks that `troupe top` shows the node's load, the commands being called, and the hot key.
func TestTop(t *testing.T) {
	slowtest.Skip(t)
	cfg := server.DefaultConfig()
	cfg.Port, cfg.Loops, cfg.Logger = 0, 1, slog.New(slog.DiscardHandler)
	node, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Stop()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	go func() {
		c, err := client.Dial(node.Addr().String(), time.Second)
		for err == nil && ctx.Err() == nil {
			_, err = c.Do(time.Second, "GET", "busy")
		}
	}()
	// A command's rate and the hot keys both take a while to appear, and not always at the same refresh.
	out := &triggerWriter{texts: []string{"GET ", "busy"}, onMatch: cancel}
	cmd := rootCommand()
	cmd.SetOut(out)
	cmd.SetArgs([]string{"top", "--port", strconv.Itoa(node.Addr().Port)})
	if err := cmd.ExecuteContext(ctx); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"The cluster is ready and empty.", "COMMANDS/S", "GET ", "HOT KEY", "busy"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in:\n%s", want, out.String())
		}
	}
}

// triggerWriter calls onMatch once its output contains all texts.
type triggerWriter struct {
	syncBuffer
	texts   []string
	onMatch func()
}

func (w *triggerWriter) Write(p []byte) (int, error) {
	n, err := w.syncBuffer.Write(p)
	if !slices.ContainsFunc(w.texts, func(text string) bool { return !strings.Contains(w.String(), text) }) {
		w.onMatch()
	}
	return n, err
}
