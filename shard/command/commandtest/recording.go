package commandtest

import (
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strings"
)

//go:embed testdata/command_info.txt
var recordedInfo string

//go:embed testdata/command_docs.txt
var recordedDocs string

// mask replaces prose in recordings.
const mask = "…"

// proseKeys lists the map keys whose values are prose.
var proseKeys = []string{"summary", "complexity", "notes", "replaced_by"}

// Recording maps the full name of each command to its recorded value. The value of a container command lists only the
// names of its subcommands, which have entries of their own.
type Recording map[string]Value

// infoSubs is the index of the subcommands in a COMMAND INFO entry.
const infoSubs = 9

// InfoRecording splits the RESP3 reply to COMMAND INFO by command.
func InfoRecording(resp Value) Recording {
	r := Recording{}
	for _, info := range resp.Elems {
		r.addInfo(info)
	}
	return r
}

func (r Recording) addInfo(info Value) {
	subs := info.Elems[infoSubs]
	names := Value{Kind: subs.Kind}
	for _, sub := range subs.Elems {
		r.addInfo(sub)
		names.Elems = append(names.Elems, sub.Elems[0])
	}
	sortNames(names.Elems)
	info.Elems = append(slices.Clone(info.Elems[:infoSubs]), names)
	r[info.Elems[0].Text] = masked(info)
}

// DocsRecording splits the RESP3 reply to COMMAND DOCS by command.
func DocsRecording(resp Value) Recording {
	r := Recording{}
	r.addDocs(resp)
	return r
}

func (r Recording) addDocs(docs Value) {
	for i := 0; i < len(docs.Elems); i += 2 {
		doc := Value{Kind: '%', Elems: slices.Clone(docs.Elems[i+1].Elems)}
		for k := 0; k < len(doc.Elems); k += 2 {
			if doc.Elems[k].Text == "subcommands" {
				r.addDocs(doc.Elems[k+1])
				doc.Elems[k+1] = namesOf(doc.Elems[k+1])
			}
		}
		r[docs.Elems[i].Text] = masked(doc)
	}
}

// namesOf returns the keys of the map v as a sorted array.
func namesOf(v Value) Value {
	names := Value{Kind: '*'}
	for i := 0; i < len(v.Elems); i += 2 {
		names.Elems = append(names.Elems, v.Elems[i])
	}
	sortNames(names.Elems)
	return names
}

func sortNames(names []Value) {
	slices.SortFunc(names, func(a, b Value) int { return strings.Compare(a.Text, b.Text) })
}

// masked returns v with its prose replaced by mask. It removes the summaries of arguments, which Troupe does not have.
func masked(v Value) Value {
	v.Elems = slices.Clone(v.Elems)
	if _, isArg := v.Get("type"); isArg {
		for i := 0; i < len(v.Elems); i += 2 {
			if v.Elems[i].Text == "summary" {
				v.Elems = slices.Delete(v.Elems, i, i+2)
			}
		}
	}
	for i := range v.Elems {
		v.Elems[i] = masked(v.Elems[i])
		if v.Kind != '%' || i%2 == 0 {
			continue
		}
		switch key := v.Elems[i-1].Text; {
		case slices.Contains(proseKeys, key) && v.Elems[i].Kind == '$':
			v.Elems[i].Text = mask
		case key == "history":
			for _, change := range v.Elems[i].Elems {
				change.Elems[1].Text = mask
			}
		}
	}
	return v
}

// String returns the recording in file format: one line per command, sorted by name.
func (r Recording) String() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(r)) {
		fmt.Fprintf(&b, "%s %s\n", name, r[name])
	}
	return b.String()
}

// ParseRecording parses the output of Recording.String.
func ParseRecording(text string) (Recording, error) {
	r := Recording{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		v, err := ParseText(value)
		if err != nil {
			return nil, fmt.Errorf("recording of %s: %w", name, err)
		}
		r[name] = v
	}
	return r, nil
}
