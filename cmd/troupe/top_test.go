package main

import (
	"context"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/client"
)

// TestTop: it shows the load of a node, what is called, and which key is hot.
func TestTop(t *testing.T) {
	cfg := server.DefaultConfig()
	cfg.Port, cfg.Loops, cfg.Logger = 0, 1, slog.New(slog.DiscardHandler)
	g, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer g.Stop()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	go func() {
		c, err := client.Dial(g.Addr().String(), time.Second)
		for err == nil && ctx.Err() == nil {
			_, err = c.Do(time.Second, "GET", "busy")
		}
	}()
	out := &triggerWriter{text: "GET ", found: cancel} // with the second look, as counts only grow
	cmd := rootCommand()
	cmd.SetOut(out)
	cmd.SetArgs([]string{"top", "--port", strconv.Itoa(g.Addr().Port)})
	if err := cmd.ExecuteContext(ctx); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"Ready, and still empty.", "COMMANDS/S", "GET ", "HOT KEY", "busy"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in:\n%s", want, out.String())
		}
	}
}

// until is a writer that says when a text was written to it.
type triggerWriter struct {
	strings.Builder
	text  string
	found func()
}

func (u *triggerWriter) Write(p []byte) (int, error) {
	n, err := u.Builder.Write(p)
	if strings.Contains(u.String(), u.text) {
		u.found()
	}
	return n, err
}
