package audit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// fixture is a log on a simulated disk.
type fixture struct {
	*Log
	t       *testing.T
	disk    *vfs.Memory
	nodeLog bytes.Buffer
}

// withLog runs a test in virtual time, with a log in dir.
func withLog(t *testing.T, dir string, test func(f *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, disk: vfs.NewMemory()}
		f.Log = Open(Options{
			Disk: f.disk.Disk(), Dir: dir, Clock: clock.NewSimulated("boot").Clock(),
			Logger: slog.New(slog.NewTextHandler(&f.nodeLog, nil)),
		})
		defer f.Close()
		test(f)
	})
}

// read waits for the writer and returns what a power loss would leave of a file.
func (f *fixture) read(name string) string {
	synctest.Wait()
	text, _ := vfs.ReadFile(f.disk.AfterPowerLoss(1).Disk(), name)
	return string(text)
}

func (f *fixture) entries() (entries []Entry) {
	f.t.Helper()
	for line := range strings.Lines(f.read(FileName)) {
		var e Entry
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			f.t.Fatalf("%q: %v", line, err)
		}
		entries = append(entries, e)
	}
	return entries
}

func TestFormat(t *testing.T) {
	e := Entry{Action: "swapdb", Args: []string{"1", ">\n"}, User: "alice", Addr: "127.0.0.1:5", RestoreTo: 1500}
	withLog(t, ".", func(f *fixture) {
		f.Record(e)
		want := `{"time":"` + f.now().String() + `","action":"swapdb","args":["1",">\n"],"user":"alice",` +
			`"addr":"127.0.0.1:5","restore_to":"1970-01-01T00:00:01.500Z"}` + "\n"
		if got := f.read(FileName); got != want || f.nodeLog.Len() > 0 {
			t.Errorf("got %s, want %s; the node's log has %q", got, want, &f.nodeLog)
		}
	})
	withLog(t, "", func(f *fixture) {
		f.Record(e)
		f.Close()
		const want = `msg=audit action=swapdb args="1 >\n" user=alice addr=127.0.0.1:5 ` +
			`restore_to=1970-01-01T00:00:01.500Z`
		if got := f.nodeLog.String(); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestEntriesAreBounded(t *testing.T) {
	withLog(t, ".", func(f *fixture) {
		long := strings.Repeat("x", 1<<16)
		f.Record(Entry{Args: slices.Repeat([]string{long}, 1000), User: long})
		f.Record(Entry{Args: make([]string, 1<<16)})
		if size := len(f.read(FileName)); size > 2*maxArgsBytes || len(f.entries()) != 2 {
			t.Errorf("the file has %d bytes and %d entries", size, len(f.entries()))
		}
	})
}

func TestRotation(t *testing.T) {
	withLog(t, ".", func(f *fixture) {
		const files = maxOldFiles + 2
		for i := range files {
			f.Record(Entry{Action: fmt.Sprint("entry", i)})
			synctest.Wait()
			file, err := f.disk.Disk().OpenFile(FileName, os.O_WRONLY|os.O_APPEND, 0)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := file.Write(make([]byte, maxFileBytes)); err != nil {
				t.Fatal(err)
			}
			file.Close()
		}
		list, _ := f.disk.Disk().ReadDir(".")
		if len(list) != maxOldFiles+1 {
			t.Fatalf("there are %d files", len(list))
		}
		for age, file := range list {
			text, _ := vfs.ReadFile(f.disk.Disk(), file.Name())
			line, _, _ := bytes.Cut(text, []byte("\n"))
			if !bytes.Contains(line, fmt.Append(nil, "entry", files-1-age)) {
				t.Errorf("%s begins with %s", file.Name(), line)
			}
		}
	})
}

// A write that fails halfway loses no entry, and does not spoil the next line.
func TestFailingDisk(t *testing.T) {
	withLog(t, ".", func(f *fixture) {
		f.disk.SetFail(func(op, _ string) error {
			if op == "write" {
				return syscall.EIO
			}
			return nil
		})
		f.Record(Entry{Action: "first"})
		synctest.Wait()
		if got := f.nodeLog.String(); !strings.Contains(got, "cannot write") || !strings.Contains(got, "action=first") {
			t.Errorf("the node's log has %s", got)
		}
		f.disk.SetFail(nil)
		f.Record(Entry{Action: "second"})
		synctest.Wait()
		text, _ := vfs.ReadFile(f.disk.Disk(), FileName)
		if _, last, _ := bytes.Cut(text, []byte("\n")); !json.Valid(last) || !bytes.Contains(last, []byte("second")) {
			t.Errorf("the file has %s", text)
		}
	})
}

func TestStalledDiskBlocksNobody(t *testing.T) {
	withLog(t, ".", func(f *fixture) {
		resume := make(chan struct{})
		f.disk.SetFail(func(string, string) error { <-resume; return nil })
		f.Record(Entry{Action: "in progress"})
		synctest.Wait()
		for range maxQueued + 7 {
			f.Record(Entry{Action: "queued"})
		}
		f.Close()
		close(resume)
		entries := f.entries()
		if last := entries[len(entries)-1]; len(entries) != maxQueued+2 || last.Action != "entries-dropped" ||
			last.Count != 7 {
			t.Errorf("there are %d entries, and the last is %+v", len(entries), last)
		}
	})
}

func TestFailedLoginsAreCounted(t *testing.T) {
	withLog(t, ".", func(f *fixture) {
		f.FailedLogin("127.0.0.1:1000", "alice")
		time.Sleep(loginWindow - time.Second)
		f.FailedLogin("127.0.0.1:1001", "")
		for i := range maxLoginAddresses + 9 {
			f.FailedLogin(fmt.Sprintf("[::%x]:1", i), "")
		}
		if n := len(f.entries()); n > 0 {
			t.Errorf("there are %d entries before the minute has ended", n)
		}
		time.Sleep(time.Second)
		entries := f.entries()
		first, last := entries[0], entries[len(entries)-1]
		if len(entries) != maxLoginAddresses+1 || first.Addr != "127.0.0.1" || first.User != "alice" ||
			first.Count != 2 || last.Addr != otherAddresses || last.Count != 10 {
			t.Errorf("there are %d entries, from %+v to %+v", len(entries), first, last)
		}
		f.FailedLogin("127.0.0.1:1002", "")
		f.Close()
		if rest := f.entries()[len(entries):]; len(rest) != 1 || rest[0].Count != 1 {
			t.Errorf("Close has added %+v", rest)
		}
	})
}

func TestMembersChanged(t *testing.T) {
	withLog(t, ".", func(f *fixture) {
		stays := topology.Member{Number: 1, ID: "a"}
		f.MembersChanged(
			&topology.Topology{Members: []topology.Member{stays, {Number: 2, ID: "b", Name: "old"}}},
			&topology.Topology{Members: []topology.Member{stays, {Number: 2, ID: "c", Name: "new"}}})
		var got []string
		for _, e := range f.entries() {
			got = append(got, e.Action+" "+e.Args[0])
		}
		if !slices.Equal(got, []string{"node-left old", "node-joined new"}) {
			t.Error(got)
		}
	})
}

func TestRedaction(t *testing.T) {
	for text, want := range map[string]string{
		"me@example.com?":                 "me@example.com?",
		"s3://bucket/prefix":              "s3://bucket/prefix",
		"redis://user:secret@host:1":      "redis://(redacted)@host:1",
		"redis://:se/c@ret@host":          "redis://(redacted)@host",
		"redis://:sec?ret@host":           "redis://(redacted)",
		"s3://key:secret@bucket?t=secret": "s3://(redacted)@bucket?(redacted)",
	} {
		if got := RedactURL(text); got != want {
			t.Errorf("RedactURL(%q) = %q, want %q", text, got, want)
		}
	}
	for rule, want := range map[string]string{
		"ON": "ON", "%R~a:*": "%R~a:*", "(+get ~a)": "(+get ~a)", "(allkeys": "(allkeys", "": "",
		">secret +get": ">(redacted)", "<secret": "<(redacted)", "#abc": "#(redacted)", "!abc": "!(redacted)",
		"secret": "(redacted)", "(+get >secret)": "(redacted)",
	} {
		if got := RedactRule(rule); got != want {
			t.Errorf("RedactRule(%q) = %q, want %q", rule, got, want)
		}
	}
}
