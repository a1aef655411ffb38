package formats

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/troupedb/troupe/actors/clusterversion"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/types"
)

var rewrite = flag.Bool("rewrite", false, "replace the fixture of the current cluster version; see docs/versions.md")

const rewriteAdvice = "`go test ./bench/formats -rewrite` replaces the fixture of the current cluster version. That " +
	"is allowed only if no release has this version. Otherwise, users have such files: keep reading them, and put " +
	"the change behind a new clusterversion.Current. See docs/versions.md."

func fixtureOf(version int) string { return filepath.Join("testdata", fmt.Sprint("v", version)) }

func build(t *testing.T) Binary {
	t.Helper()
	path, err := target.Build()
	must(t, err)
	return Binary(path)
}

// TestCommittedFixturesLoad loads the archives of all cluster versions, and the directories of the supported ones.
func TestCommittedFixturesLoad(t *testing.T) {
	slowtest.Skip(t)
	binary := build(t)
	if *rewrite {
		must(t, os.RemoveAll(fixtureOf(clusterversion.Current)))
		binary.Write(t, fixtureOf(clusterversion.Current))
	}
	for version := 1; version <= clusterversion.Current; version++ {
		t.Run(fmt.Sprint("archive-v", version), func(t *testing.T) { binary.CheckArchive(t, fixtureOf(version)) })
	}
	for version := clusterversion.Oldest; version <= clusterversion.Current; version++ {
		t.Run(fmt.Sprint("directory-v", version), func(t *testing.T) { binary.CheckDirectory(t, fixtureOf(version)) })
	}
	if t.Failed() {
		t.Log("This build cannot read what an earlier one wrote, so a format has probably changed.", rewriteAdvice)
	}
}

// TestNewFixtureLoads keeps the writer and the data set working between rewrites.
func TestNewFixtureLoads(t *testing.T) {
	slowtest.BeforeMerge(t)
	binary, fixture := build(t), t.TempDir()
	binary.Write(t, fixture)
	binary.CheckDirectory(t, fixture)
	binary.CheckArchive(t, fixture)
}

func TestFixtureHasEveryTypeAndEncoding(t *testing.T) {
	encodings := map[string][]string{ // The other types have only one.
		"string": {"int", "embstr", "raw"},
		"list":   {"listpack", "quicklist"},
		"set":    {"intset", "listpack", "hashtable"},
		"zset":   {"listpack", "skiplist"},
		"hash":   {"listpack", "listpackex", "hashtable"},
	}
	replies := readReplies(t, fixtureOf(clusterversion.Current))
	for _, dataType := range types.All() {
		for _, encoding := range append(encodings[dataType.Name], ".+") {
			pattern := fmt.Sprintf(`TYPE .*log.* -> \+%s\nOBJECT ENCODING .*"%s"`, dataType.Name, encoding)
			if !regexp.MustCompile(pattern).MatchString(replies) {
				t.Errorf("the fixture has no %s whose encoding matches %q: add one to dataset.tmpl. %s",
					dataType.Name, encoding, rewriteAdvice)
			}
		}
	}
}
