// Package troupetest starts a Troupe node inside the process of a Go test. It is the only package of this module that
// other modules are meant to import.
//
// A node listens on free loopback ports, keeps its keys in memory, and never looks for other nodes. It installs no
// signal handlers and changes no settings of the Go runtime, so any number of tests can run nodes in parallel.
package troupetest

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	// maxClients is low enough for the usual limit of 1,024 open files, which a node would otherwise try to raise.
	maxClients = 900
	// settingsTimeout limits the wait for the node to accept its settings.
	settingsTimeout = time.Minute
)

// Node is a running node.
type Node struct{ addr string }

// Addr returns the address that clients connect to, such as "127.0.0.1:41234".
func (n *Node) Addr() string { return n.addr }

// Setting is a setting that CONFIG SET accepts, such as Setting{Name: "maxmemory", Value: "10mb"}.
type Setting struct{ Name, Value string }

// Start starts an empty node with the given settings, and stops it when the test and its subtests have finished. It
// calls t.Fatal if the node cannot start or refuses a setting.
//
// The node accepts 900 clients unless maxclients is set. It writes its warnings and errors to the test's output, and
// the file of a SAVE command to a directory from t.TempDir.
func Start(t testing.TB, settings ...Setting) *Node {
	t.Helper()
	cfg := server.DefaultConfig()
	cfg.Port, cfg.PortExplicit, cfg.Loops, cfg.MaxClients = 0, true, 1, maxClients
	cfg.Dump = server.DumpConfig{Dir: t.TempDir(), Name: "dump.rdb"}
	cfg.Logger = slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	node, err := server.Start(cfg)
	if err != nil {
		t.Fatalf("troupetest: start a node: %v", err)
	}
	t.Cleanup(func() {
		node.Stop()
		if err := node.Err(); err != nil {
			t.Errorf("troupetest: the node failed: %v", err)
		}
	})
	n := &Node{addr: node.Addr().String()}
	if err := n.apply(settings); err != nil {
		t.Fatalf("troupetest: apply the settings: %v", err)
	}
	return n
}

// apply uses CONFIG SET, because that command refuses the settings that would end the node's isolation, such as bind.
func (n *Node) apply(settings []Setting) error {
	if len(settings) == 0 {
		return nil
	}
	conn, err := client.Dial(n.addr, settingsTimeout)
	if err != nil {
		return err
	}
	defer conn.Close()
	args := []string{"CONFIG", "SET"}
	for _, s := range settings {
		args = append(args, s.Name, s.Value)
	}
	reply, err := conn.Do(settingsTimeout, args...)
	if err == nil && reply.Kind == client.Error {
		return fmt.Errorf("%s", reply.Text)
	}
	return err
}
