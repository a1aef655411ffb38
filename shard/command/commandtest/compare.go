package commandtest

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// CompareRecorded checks that every command in table has the same COMMAND INFO and COMMAND DOCS replies as in
// redis-server 8.8.0. Commands that table lacks are ignored. allowed lists the intentional differences, as a map from
// full command name to reason. To keep that list accurate, the test also fails if a listed command does not differ.
func CompareRecorded(t testing.TB, table *command.Table, allowed map[string]string) {
	t.Helper()
	info, docs := recordings(t)
	gotInfo := InfoRecording(replyForAll(t, table.WriteInfo))
	gotDocs := DocsRecording(replyForAll(t, table.WriteDocs))
	known := map[string]bool{}
	for _, cmd := range table.All() {
		if cmd.Flags&command.Internal != 0 {
			continue
		}
		name := cmd.FullName
		known[name] = true
		diffs := slices.Concat(
			difference("INFO", gotInfo[name], info, name, gotInfo),
			difference("DOCS", gotDocs[name], docs, name, gotDocs))
		reason, isAllowed := allowed[name]
		switch {
		case len(diffs) == 0 && isAllowed:
			t.Errorf("%s matches Redis but is listed as different: %s", name, reason)
		case len(diffs) > 0 && !isAllowed:
			for _, diff := range diffs {
				t.Errorf("%s: %s", name, diff)
			}
		}
	}
	for name := range allowed {
		if !known[name] {
			t.Errorf("%s is listed as different, but is not in the table", name)
		}
	}
}

// difference describes how got differs from the recorded value of the named command, ignoring subcommands that table
// lacks. It returns nil if they are equal.
func difference(label string, got Value, recorded Recording, name string, table Recording) []string {
	want, ok := recorded[name]
	if !ok {
		return []string{label + ": redis-server has no such command"}
	}
	want = withoutMissing(want, table)
	if got.String() == want.String() {
		return nil
	}
	return []string{label + "\n got  " + got.String() + "\n want " + want.String()}
}

// withoutMissing returns v without the subcommands that table lacks.
func withoutMissing(v Value, table Recording) Value {
	keep := func(names Value) Value {
		kept := Value{Kind: names.Kind}
		for _, name := range names.Elems {
			if _, ok := table[name.Text]; ok {
				kept.Elems = append(kept.Elems, name)
			}
		}
		return kept
	}
	v.Elems = slices.Clone(v.Elems)
	switch v.Kind {
	case '*':
		v.Elems[infoSubs] = keep(v.Elems[infoSubs])
	case '%':
		for i := 0; i < len(v.Elems); i += 2 {
			if v.Elems[i].Text == "subcommands" {
				v.Elems[i+1] = keep(v.Elems[i+1])
			}
		}
	}
	return v
}

// replyForAll calls write with no command names, which selects all commands, and returns the parsed RESP3 reply.
func replyForAll(t testing.TB, write func(*reply.Writer, [][]byte)) Value {
	t.Helper()
	w := &reply.Writer{Proto: reply.RESP3}
	write(w, nil)
	v, err := ParseRESP(w.Buf)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func recordings(t testing.TB) (info, docs Recording) {
	t.Helper()
	info, err := ParseRecording(recordedInfo)
	if err != nil {
		t.Fatal(err)
	}
	docs, err = ParseRecording(recordedDocs)
	if err != nil {
		t.Fatal(err)
	}
	return info, docs
}
