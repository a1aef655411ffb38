package conformance

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// A Pool holds the addresses of idle servers. A case file takes a server from the pool and has exclusive use of it.
type Pool chan string

// NewPool returns a pool of the servers at addrs.
func NewPool(addrs ...string) Pool {
	p := make(Pool, len(addrs))
	for _, a := range addrs {
		p <- a
	}
	return p
}

// Run compares the replies of the servers in pool with the golden files, using one subtest per case. Files run in
// parallel, one per server.
func Run(t *testing.T, pool Pool, files []*File) {
	awaitServing(t, pool)
	listed := listedCommands(t, pool)
	for _, f := range files {
		t.Run(f.Group+"/"+f.Name, func(t *testing.T) {
			t.Parallel()
			want, err := readGolden(f)
			if err != nil {
				t.Fatalf("%v (record it with -rewrite)", err)
			}
			addr := <-pool
			defer func() { pool <- addr }()
			for _, c := range f.Cases {
				t.Run(c.Name, func(t *testing.T) {
					for _, cmd := range c.Needs {
						if !listed[cmd] {
							t.Skipf("the target does not list %s", cmd)
						}
					}
					compareCase(t, addr, f, c, want[c.Name])
				})
			}
		})
	}
}

func compareCase(t *testing.T, addr string, f *File, c *Case, want *transcript) {
	if reason := want.staleReason(c); reason != "" {
		t.Fatalf("%s: %s (record it with -rewrite)", goldenPath(f), reason)
	}
	for _, resp := range c.Protocols {
		found, err := differences(addr, resp, c, want)
		if err != nil {
			t.Fatalf("RESP%d: %v", resp, err)
		}
		for _, d := range found {
			t.Errorf("%s:%d RESP%d: %s\n got:\n%s\nwant:\n%s", f.Path, d.step.Line, resp, d.step.Source,
				indent(d.got), indent(d.want))
		}
	}
}

// A difference is a step whose normalized reply does not match the recorded one.
type difference struct {
	step      *Step
	got, want string
}

// differences runs c in one protocol and returns the steps that do not match want. If the case aborts, the step at
// which it aborted is reported as a difference.
func differences(addr string, resp int, c *Case, want *transcript) ([]difference, error) {
	got, err := runCase(addr, resp, c)
	if err != nil {
		return nil, err
	}
	var out []difference
	for i, text := range got {
		if expected := want.replies[resp][i]; text != expected {
			out = append(out, difference{c.Steps[i], text, expected})
		}
	}
	return out, nil
}

func indent(text string) string { return "    " + strings.ReplaceAll(text, "\n", "\n    ") }

// Record runs files against the server at addr and writes their golden files.
func Record(addr string, files []*File) error {
	for _, f := range files {
		got := map[string]*transcript{}
		for _, c := range f.Cases {
			t, err := recordCase(addr, c)
			if err != nil {
				return fmt.Errorf("%s: case %q: %w", f.Path, c.Name, err)
			}
			got[c.Name] = t
		}
		if err := writeGolden(f, got); err != nil {
			return err
		}
	}
	return nil
}

func recordCase(addr string, c *Case) (*transcript, error) {
	t := &transcript{replies: map[int][]string{}}
	for _, st := range c.Steps {
		t.steps = append(t.steps, st.Source)
	}
	for _, resp := range c.Protocols {
		replies, err := runCase(addr, resp, c)
		if err != nil {
			return nil, err
		}
		last := len(replies) - 1
		if strings.Contains(replies[last], noReply) || strings.Contains(replies[last], extraReply) {
			return nil,
				fmt.Errorf("line %d, RESP%d: %s: %s", c.Steps[last].Line, resp, c.Steps[last].Source, replies[last])
		}
		t.replies[resp] = replies
	}
	return t, nil
}

// awaitServing waits until no server in the pool replies LOADING, as a node does if it starts slowly.
func awaitServing(t *testing.T, pool Pool) {
	t.Helper()
	const timeout, interval = time.Minute, 50 * time.Millisecond
	end := time.Now().Add(timeout)
	for range cap(pool) {
		addr := <-pool
		for bytes.HasPrefix(call(t, addr, "DBSIZE").Text, []byte("LOADING")) {
			if time.Now().After(end) {
				t.Fatalf("%s is still loading", addr)
			}
			time.Sleep(interval)
		}
		pool <- addr
	}
}

// listedCommands sends COMMAND LIST to one server in the pool and returns the command names in lower case.
func listedCommands(t *testing.T, pool Pool) map[string]bool {
	t.Helper()
	addr := <-pool
	defer func() { pool <- addr }()
	v := call(t, addr, "COMMAND", "LIST")
	if len(v.Elems) == 0 { // Every case would be skipped.
		t.Fatalf("COMMAND LIST replied %s", v.Format())
	}
	out := map[string]bool{}
	for _, e := range v.Elems {
		out[strings.ToLower(string(e.Text))] = true
	}
	return out
}

// call sends one command on a new connection.
func call(t *testing.T, addr string, args ...string) client.Value {
	t.Helper()
	c, err := client.Dial(addr, replyTimeout)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	v, err := c.Do(replyTimeout, args...)
	if err != nil {
		t.Fatal(err)
	}
	return v
}
