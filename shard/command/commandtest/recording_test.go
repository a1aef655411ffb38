package commandtest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	wantVersion = "8.8.0"
	minCommands = 401 // the commands and subcommands of that release, apart from those for arrays and vector sets
)

func TestRewrite(t *testing.T) {
	if !*rewrite {
		t.Skip("run with -rewrite to update the recordings")
	}
	s := startServer(t)
	if got := string(s.conn.Raw("INFO", "server")); !strings.Contains(got, "redis_version:"+wantVersion+"\r\n") {
		t.Fatalf("the installed redis-server is not version %s", wantVersion)
	}
	s.do("HELLO", "3")
	info, docs := InfoRecording(s.do("COMMAND")), DocsRecording(s.do("COMMAND", "DOCS"))
	for name := range info {
		if docs[name].text("group") == "module" {
			delete(info, name)
			delete(docs, name)
		}
	}
	writeFile(t, "testdata/command_info.txt", info.String())
	writeFile(t, "testdata/command_docs.txt", docs.String())
	var b strings.Builder
	for _, proto := range []string{"2", "3"} {
		s.do("HELLO", proto)
		for _, args := range requests() {
			fmt.Fprintf(&b, "%s %s\n%q\n", proto, quoteArgs(args), maskNotes(string(s.conn.Raw(args...))))
		}
	}
	writeFile(t, transcript, b.String())
}

// transcript is the file of recorded raw replies in both protocol versions. Each request takes one line, and its reply
// the next. The notes of key specs are removed.
const transcript = "testdata/transcript.txt"

func quoteArgs(args []string) string {
	quoted := make([]string, len(args))
	for i, word := range args {
		quoted[i] = strconv.QuoteToASCII(word)
	}
	return strings.Join(quoted, " ")
}

// TestRoundTrip verifies that a table built from the recordings reproduces them. This shows that the reply writers,
// implied categories and legacy key ranges match Redis.
func TestRoundTrip(t *testing.T) {
	table, err := command.NewTable(Specs(t))
	if err != nil {
		t.Fatal(err)
	}
	CompareRecorded(t, table, nil)
	if table.Len() < minCommands {
		t.Errorf("%d commands and subcommands, want at least %d", table.Len(), minCommands)
	}
}

// TestImpliedCategories removes the implied categories from the specs and verifies that the table derives them again.
func TestImpliedCategories(t *testing.T) {
	specs := Specs(t)
	stripped := 0
	for _, spec := range specs {
		for _, s := range append([]*command.Spec{spec}, spec.Subs...) {
			before := s.ACL
			s.ACL &^= command.CatRead | command.CatWrite | command.CatFast | command.CatSlow | command.CatBlocking
			if s.Flags&command.Admin != 0 {
				s.ACL &^= command.CatAdmin | command.CatDangerous
			}
			if s.Flags&command.PubSub != 0 {
				s.ACL &^= command.CatPubSub
			}
			if s.ACL != before {
				stripped++
			}
		}
	}
	if stripped < minCommands {
		t.Fatalf("removed categories from %d specs, although every command is fast or slow", stripped)
	}
	table, err := command.NewTable(specs)
	if err != nil {
		t.Fatal(err)
	}
	CompareRecorded(t, table, nil)
}

// errorRecorder is a testing.TB that collects the errors of CompareRecorded.
type errorRecorder struct {
	testing.TB
	texts []string
}

func (c *errorRecorder) Helper() {}
func (c *errorRecorder) Errorf(format string, args ...any) {
	c.texts = append(c.texts, fmt.Sprintf(format, args...))
}

func TestCompareRecordedFindsDifferences(t *testing.T) {
	get := specNamed(t, "get")
	get.Arity = 3
	custom := &command.Spec{Name: "perform", Arity: 1}
	object := specNamed(t, "object")
	object.Subs = object.Subs[:1] // missing subcommands are not a difference
	table, err := command.NewTable([]*command.Spec{get, custom, object})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		allowed map[string]string
		want    []string
	}{
		{nil, []string{"get: INFO", "perform: INFO: redis-server has no", "perform: DOCS: redis-server has no"}},
		{map[string]string{"get": "a test", "perform": "ours"}, nil},
		{map[string]string{"get": "a test", "perform": "ours", "object": "?"}, []string{"object matches Redis"}},
		{map[string]string{"get": "a test", "perform": "ours", "set": "?"}, []string{"set is listed"}},
	} {
		got := &errorRecorder{TB: t}
		CompareRecorded(got, table, c.allowed)
		if !slices.EqualFunc(got.texts, c.want, strings.HasPrefix) {
			t.Errorf("allowed %v: got errors %q, want prefixes %q", c.allowed, got.texts, c.want)
		}
	}
}

func specNamed(t *testing.T, name string) *command.Spec {
	t.Helper()
	for _, spec := range Specs(t) {
		if spec.Name == name {
			return spec
		}
	}
	t.Fatalf("no spec named %q", name)
	return nil
}

// dispatch executes a COMMAND request the way a gateway does and returns the reply.
func dispatch(table *command.Table, proto uint8, strs []string) []byte {
	args := make([][]byte, len(strs))
	for i, word := range strs {
		args[i] = []byte(word)
	}
	w := &reply.Writer{Proto: proto}
	switch info, errReply := table.Resolve(args); {
	case errReply != "":
		w.Error(errReply)
	case info.FullName == "command|count":
		table.WriteCount(w)
	case info.FullName == "command|info":
		table.WriteInfo(w, args[2:])
	case info.FullName == "command|docs":
		table.WriteDocs(w, args[2:])
	case info.FullName == "command|list":
		table.WriteList(w, args[2:])
	case info.FullName == "command|getkeys":
		table.WriteGetKeys(w, args[2:])
	case info.FullName == "command|getkeysandflags":
		table.WriteGetKeysAndFlags(w, args[2:])
	}
	return w.Buf
}
