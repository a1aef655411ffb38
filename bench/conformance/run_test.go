package conformance

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidwall/redcon"
)

// fakeServer starts a server and returns its address. The server looks up each command's reply by name in replies, and
// defaults to +OK.
func fakeServer(t *testing.T, replies map[string]string) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	serve := func(c redcon.Conn, cmd redcon.Command) {
		name := string(cmd.Args[0])
		switch reply, ok := replies[name]; {
		case name == "INFO":
			c.WriteBulkString("connected_clients:1")
		case ok:
			c.WriteRaw([]byte(reply))
		case name == "PING":
			c.WriteString(string(cmd.Args[len(cmd.Args)-1]))
		default:
			c.WriteString("OK")
		}
	}
	go func() { _ = redcon.Serve(l, serve, nil, nil) }() // returns nil once the listener is closed
	return l.Addr().String()
}

func oneCase(t *testing.T, src string) *Case {
	t.Helper()
	f, err := parseFile("g/x.case", "=== c\nresp 2\n"+src)
	if err != nil {
		t.Fatal(err)
	}
	return f.Cases[0]
}

func TestDifferencesAreDetected(t *testing.T) {
	good := map[string]string{"GET": "$1\r\nv\r\n", "SMEMBERS": "*2\r\n$1\r\na\r\n$1\r\nb\r\n"}
	c := oneCase(t, "GET k\nunordered SMEMBERS s")
	want := &transcript{replies: map[int][]string{2: {`"v"`, `*2 ["a" "b"]`}}}
	for name, x := range map[string]struct {
		command, reply string
		differs        int
	}{
		"equal":                {"GET", good["GET"], 0},
		"different order":      {"SMEMBERS", "*2\r\n$1\r\nb\r\n$1\r\na\r\n", 0},
		"different value":      {"GET", "$1\r\nw\r\n", 1},
		"different type":       {"GET", "+v\r\n", 1},
		"nil reply":            {"GET", "$-1\r\n", 1},
		"set instead of array": {"SMEMBERS", "~2\r\n$1\r\na\r\n$1\r\nb\r\n", 1},
		"missing element":      {"SMEMBERS", "*1\r\n$1\r\na\r\n", 1},
		"unread reply":         {"SMEMBERS", good["SMEMBERS"] + "+OK\r\n", 1},
		"garbage":              {"GET", "?\r\n", 1},
	} {
		replies := map[string]string{}
		for k, v := range good {
			replies[k] = v
		}
		replies[x.command] = x.reply
		found, err := differences(fakeServer(t, replies), 2, c, want)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if len(found) != x.differs {
			t.Errorf("%s: %d differences: %+v", name, len(found), found)
		}
	}
}

func TestScanAllDeduplicatesAndSorts(t *testing.T) {
	addr := fakeServer(t, map[string]string{"SSCAN": "*2\r\n$1\r\n0\r\n*3\r\n$1\r\nb\r\n$1\r\na\r\n$1\r\nb\r\n"})
	got, err := runCase(addr, 2, oneCase(t, "scanall SSCAN s 0"))
	if err != nil {
		t.Fatal(err)
	}
	if want := "scanned 2\n  \"a\"\n  \"b\""; got[0] != want {
		t.Errorf("got %s, want %s", got[0], want)
	}
}

func TestGoldenRoundTrip(t *testing.T) {
	dir := t.TempDir()
	f, err := parseFile(filepath.Join(dir, "x.case"), "=== one\nGET k\nsend PING\nHGETALL h\n=== two\nresp 3\nGET k\n")
	if err != nil {
		t.Fatal(err)
	}
	one := &transcript{
		steps: []string{"GET k", "send PING", "HGETALL h"},
		replies: map[int][]string{
			2: {`"a\nb"`, "", "*2\n  \"f\"\n  \"> v\""}, 3: {`"a\nb"`, "", "%1\n  \"f\"\n  \"> v\""},
		},
	}
	two := &transcript{steps: []string{"GET k"}, replies: map[int][]string{3: {"_"}}}
	if err := writeGolden(f, map[string]*transcript{"one": one, "two": two}); err != nil {
		t.Fatal(err)
	}
	got, err := readGolden(f)
	if err != nil {
		t.Fatal(err)
	}
	for p, want := range one.replies {
		if strings.Join(got["one"].replies[p], "|") != strings.Join(want, "|") {
			t.Errorf("RESP%d: got %q, want %q", p, got["one"].replies[p], want)
		}
	}
	if got["two"].replies[3][0] != "_" {
		t.Errorf("case two: %v", got["two"].replies)
	}
	if reason := got["one"].staleReason(f.Cases[0]); reason != "" {
		t.Errorf("a new golden file is reported as stale: %s", reason)
	}
	if got["two"].staleReason(f.Cases[0]) == "" || got["none"].staleReason(f.Cases[0]) == "" {
		t.Error("the transcript of a different case is not reported as stale")
	}
	f.Cases[0].Steps[0].Source = "GET other"
	if got["one"].staleReason(f.Cases[0]) == "" {
		t.Error("a changed step is not reported as stale")
	}
}

func TestRecordRejectsUnreadReply(t *testing.T) {
	dir := t.TempDir()
	addr := fakeServer(t, map[string]string{"GET": "+a\r\n+b\r\n"})
	f, err := parseFile(filepath.Join(dir, "x.case"), "=== one\nresp 2\nGET k\n")
	if err != nil {
		t.Fatal(err)
	}
	if err := Record(addr, []*File{f}); err == nil || !strings.Contains(err.Error(), "unread reply") {
		t.Errorf("got %v, want an unread reply error", err)
	}
	if _, err := os.Stat(goldenPath(f)); err == nil {
		t.Error("a golden file was written despite the error")
	}
}
