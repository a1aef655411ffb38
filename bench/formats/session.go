package formats

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"testing"
	"text/template"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/argbuf"
)

const (
	// timeout limits each reply and each wait. It allows for an emulator on a busy machine.
	timeout      = 2 * time.Minute
	pollInterval = 20 * time.Millisecond
	// separator stands between a query and its reply, on each line of recorded replies.
	separator = " -> "
)

//go:embed dataset.tmpl
var dataSetText string

var dataSet = template.Must(template.New("").Funcs(template.FuncMap{
	"long": func() string { return strings.Repeat("0123456789", 7) },
}).Parse(dataSetText))

// StoreValues stores the data set's values and indexes in database 0, under a prefix. It returns a function that
// expects them at another address or time. The nodes must allow DEBUG. They may run an earlier release, so the commands
// that they lack are left out.
func StoreValues(t testing.TB, addr, prefix string) (check func(addr string)) {
	s := dial(t, addr)
	s.skipUnknown = true
	s.run("create", prefix)
	s.run("edit", prefix)
	s.awaitIndexes()
	replies := s.run("read", prefix) + s.describeKeys(prefix+":*") + s.describeKeys("{"+prefix+"}:*")
	return func(addr string) { dial(t, addr).expect(replies) }
}

// A session is a connection to a node. Its methods fail the test if they cannot complete.
type session struct {
	t           testing.TB
	conn        *client.Conn
	skipUnknown bool // record leaves out the commands that the node lacks.
}

func dial(t testing.TB, addr string) session {
	t.Helper()
	conn, err := client.Dial(addr, timeout)
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return session{t: t, conn: conn}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// try sends a command in the syntax of redis-cli, and returns its reply, which may be an error.
func (s session) try(command string) client.Value {
	args, ok := argbuf.Split(command)
	if !ok {
		s.t.Fatalf("unbalanced quotes in %.200s", command)
	}
	reply, err := s.conn.Do(timeout, args...)
	must(s.t, err)
	return reply
}

// do is like try, but reports an error reply.
func (s session) do(command string) client.Value {
	reply := s.try(command)
	isError := func(v client.Value) bool { return v.Kind == client.Error }
	if isError(reply) || slices.ContainsFunc(reply.Elems, isError) {
		s.t.Errorf("%.200s: %s", command, reply.Format())
	}
	return reply
}

// run sends a section of the data set, and returns the recorded replies. With prefixes, it does so for each of them.
func (s session) run(section string, prefixes ...string) (replies string) {
	var commands strings.Builder
	must(s.t, dataSet.ExecuteTemplate(&commands, section, nil))
	if len(prefixes) == 0 {
		return s.record(commands.String())
	}
	for _, prefix := range prefixes {
		replies += s.record(strings.ReplaceAll(commands.String(), "~", prefix))
	}
	return replies
}

// record sends each line of commands, and returns the recorded replies.
func (s session) record(commands string) (replies string) {
	for command := range strings.SplitSeq(strings.TrimSpace(commands), "\n") {
		name, _, _ := strings.Cut(command, " ")
		if s.skipUnknown && s.do("COMMAND INFO " + name).Elems[0].Nil {
			continue
		}
		replies += command + separator + oneLine(s.do(command)) + "\n"
	}
	return replies
}

// describeKeys returns recorded replies that describe each key that matches a pattern.
func (s session) describeKeys(pattern string) (replies string) {
	const queries = "TYPE %[1]s\nOBJECT ENCODING %[1]s\nPEXPIRETIME %[1]s\nDEBUG DIGEST-VALUE %[1]s"
	keys := s.do("KEYS " + pattern).Elems
	slices.SortFunc(keys, func(a, b client.Value) int { return slices.Compare(a.Text, b.Text) })
	for _, key := range keys {
		replies += s.record(fmt.Sprintf(queries, key.Text))
	}
	return replies
}

// expect repeats the queries of recorded replies, and reports each reply that differs.
func (s session) expect(replies string) {
	s.awaitIndexes()
	for line := range strings.SplitSeq(strings.TrimSpace(replies), "\n") {
		query, want, _ := strings.Cut(line, separator)
		if got := oneLine(s.try(query)); got != want {
			s.t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
	}
}

func oneLine(v client.Value) string { return strings.Join(strings.Fields(v.Format()), " ") }

func (s session) await(what string, done func() bool) {
	for end := time.Now().Add(timeout); !done(); time.Sleep(pollInterval) {
		if time.Now().After(end) {
			s.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func (s session) awaitIndexes() {
	for _, index := range s.do("FT._LIST").Elems {
		s.await("an index to be built", func() bool {
			info := s.do("FT.INFO " + string(index.Text)).Elems
			i := slices.IndexFunc(info, func(v client.Value) bool { return string(v.Text) == "indexing" })
			return string(info[i+1].Text) == "0"
		})
	}
}
