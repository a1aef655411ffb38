package conformance

import (
	"fmt"
	"os"
	"strings"

	"github.com/troupedb/troupe/bench/conformance/target"
)

// A transcript holds the replies to the steps of a case, for each protocol.
type transcript struct {
	steps   []string         // the source line of each step
	replies map[int][]string // by protocol, one entry per step; empty for steps that read nothing
}

// goldenPath returns the path of the golden file for f.
func goldenPath(f *File) string { return strings.TrimSuffix(f.Path, ".case") + ".golden" }

// goldenHeader returns the first lines of a golden file that is recorded from the given release.
func goldenHeader(version string) string {
	return "# Recorded from " + serverName(version) + " by: go test ./bench/conformance -rewrite\n" +
		"# Answers that differ between protocols are marked 2 and 3.\n"
}

// serverName returns the program and version of a release, such as "redis-server 8.8.0".
func serverName(version string) string {
	if version == target.ValkeyVersion {
		return "valkey-server " + version
	}
	return "redis-server " + version
}

// oracleVersion returns the release that f's golden file is recorded from. See the package comment.
func oracleVersion(f *File) string {
	if f.Group == "valkey" {
		return target.ValkeyVersion
	}
	return target.Redis8Version
}

// writeGolden writes the transcripts of f's cases to its golden file, in case order.
func writeGolden(f *File, got map[string]*transcript) error {
	var b strings.Builder
	b.WriteString(goldenHeader(oracleVersion(f)))
	for _, c := range f.Cases {
		fmt.Fprintf(&b, "\n=== %s\n", c.Name)
		t := got[c.Name]
		for i, source := range t.steps {
			fmt.Fprintf(&b, "> %s\n", source)
			t.writeReply(&b, i)
		}
	}
	return os.WriteFile(goldenPath(f), []byte(b.String()), 0o644)
}

func (t *transcript) writeReply(b *strings.Builder, i int) {
	resp2, has2 := t.replies[2]
	resp3, has3 := t.replies[3]
	if has2 && has3 && resp2[i] == resp3[i] {
		writePrefixed(b, "  ", resp2[i])
		return
	}
	if has2 {
		writePrefixed(b, "2 ", resp2[i])
	}
	if has3 {
		writePrefixed(b, "3 ", resp3[i])
	}
}

func writePrefixed(b *strings.Builder, prefix, text string) {
	if text == "" {
		return
	}
	for _, line := range strings.Split(text, "\n") {
		b.WriteString(prefix + line + "\n")
	}
}

// readGolden returns the recorded transcripts of f, keyed by case name.
func readGolden(f *File) (map[string]*transcript, error) {
	src, err := os.ReadFile(goldenPath(f))
	if err != nil {
		return nil, err
	}
	out := map[string]*transcript{}
	var t *transcript
	for i, line := range strings.Split(string(src), "\n") {
		if name, ok := strings.CutPrefix(line, "=== "); ok {
			t = &transcript{replies: map[int][]string{2: nil, 3: nil}}
			out[name] = t
			continue
		}
		if line == "" || strings.HasPrefix(line, "# ") {
			continue
		}
		if t == nil || len(line) < 2 {
			return nil, fmt.Errorf("%s:%d: malformed golden line", goldenPath(f), i+1)
		}
		t.addGoldenLine(line[:2], line[2:])
	}
	return out, nil
}

func (t *transcript) addGoldenLine(prefix, text string) {
	if prefix == "> " {
		t.steps = append(t.steps, text)
		for p := range t.replies {
			t.replies[p] = append(t.replies[p], "")
		}
		return
	}
	for p := range t.replies {
		if prefix == "  " || prefix == fmt.Sprintf("%d ", p) {
			last := &t.replies[p][len(t.replies[p])-1]
			if *last != "" {
				*last += "\n"
			}
			*last += text
		}
	}
}

// staleReason returns why the golden transcript no longer matches the steps of c, or "" if it matches.
func (t *transcript) staleReason(c *Case) string {
	switch {
	case t == nil:
		return "the golden file has no entry for this case"
	case len(t.steps) != len(c.Steps):
		return "the golden file has a different number of steps"
	}
	for i, st := range c.Steps {
		if st.Source != t.steps[i] {
			return fmt.Sprintf("the golden file has step %q, but the case has %q", t.steps[i], st.Source)
		}
	}
	return ""
}
