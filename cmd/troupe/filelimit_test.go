//go:build unix

package main

import (
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// TestLowOpenFileLimit checks that a node with a low open-file limit either raises the limit or lowers maxclients and
// logs the change. Every client must get a reply, even if that reply is a rejection.
func TestLowOpenFileLimit(t *testing.T) {
	ports, err := freeport.Find(1)
	if err != nil {
		t.Fatal(err)
	}
	port, clients := strconv.Itoa(ports[0]), 260
	var out syncBuffer
	node := exec.Command("/bin/sh", "-c", `ulimit -n 200 && exec "$0" "$@"`, os.Args[0], "--isolated", "--port", port)
	node.Env = append(os.Environ(), runAsTroupeEnv+"=1")
	node.Stdout, node.Stderr = &out, &out
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		node.Process.Kill()
		node.Wait()
	})
	out.await(t, "Connect:")
	maxClients := 0
	for i := range clients {
		c, err := client.Dial("127.0.0.1:"+port, testTimeout)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if i == 0 {
			v, err := c.Do(testTimeout, "CONFIG", "GET", "maxclients")
			if err != nil {
				t.Fatal(err)
			}
			if maxClients, err = strconv.Atoi(string(v.Elems[1].Text)); err != nil {
				t.Fatal(err)
			}
		}
		v, err := c.Do(testTimeout, "PING")
		if served := string(v.Text) == "PONG"; err != nil || served != (i < maxClients) ||
			!served && string(v.Text) != "ERR max number of clients reached" {
			t.Fatalf("client %d of %d: %q %v\n%s", i+1, maxClients, v.Text, err, out.String())
		}
	}
	if low := maxClients < 10000; low != strings.Contains(out.String(),
		"maxclients reduced to fit the open file limit") {
		t.Errorf("maxclients is %d:\n%s", maxClients, out.String())
	}
}

// TestConsoleFloodDoesNotExhaustFiles opens more idle console connections than the open-file limit allows. The node
// must still answer health checks, accept clients and write a snapshot.
func TestConsoleFloodDoesNotExhaustFiles(t *testing.T) {
	ports, err := freeport.Find(2)
	if err != nil {
		t.Fatal(err)
	}
	port, console := strconv.Itoa(ports[0]), strconv.Itoa(ports[1])
	var out syncBuffer
	node := exec.Command("/bin/sh", "-c", `ulimit -n 200 && exec "$0" "$@"`, os.Args[0],
		"--isolated", "--port", port, "--console-port", console, "--maxclients", "20")
	node.Env, node.Dir = append(os.Environ(), runAsTroupeEnv+"=1"), t.TempDir()
	node.Stdout, node.Stderr = &out, &out
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		node.Process.Kill()
		node.Wait()
	})
	out.await(t, "Connect:")
	for range 300 {
		c, err := net.Dial("tcp", "127.0.0.1:"+console)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		// The connection may already be evicted.
		_, _ = io.WriteString(c, "POST /login HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 100\r\n\r\n{")
	}
	for _, path := range []string{"/health", "/ready", "/metrics"} {
		r, err := (&http.Client{Timeout: testTimeout}).Get("http://127.0.0.1:" + console + path)
		if err != nil || r.StatusCode != http.StatusOK {
			t.Fatalf("%s: %v, %v\n%s", path, r, err, out.String())
		}
		r.Body.Close()
	}
	c, err := client.Dial("127.0.0.1:"+port, testTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if v, err := c.Do(testTimeout, "SAVE"); err != nil || string(v.Text) != "OK" {
		t.Errorf("SAVE: %q, %v\n%s", v.Text, err, out.String())
	}
}
