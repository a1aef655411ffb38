package lint

import (
	"flag"
	"go/ast"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var updatePhrases = flag.Bool("update-phrases", false, "rewrite the list of phrases that diagnostics show")

// phraseDirs lists the packages whose errors appear in the cluster's status. It does not include their subpackages.
var phraseDirs = strings.Fields(`actors/certs actors/nodeauth gateway/backup/archiver gateway/backup/archiver/rounds
	gateway/backup/standby gateway/node/credentials gateway/node/users gateway/redisync/upstream
	gateway/redisync/upstream/phases shard/storage/archive shard/storage/objectstore shard/storage/objectstore/s3`)

// minPhraseBytes keeps out phrases that are so short that data could contain them by chance.
const minPhraseBytes = 10

var (
	// phraseBreak matches a formatting verb or the end of a line.
	phraseBreak = regexp.MustCompile(`%[-+#.*\d\[\]]*[a-zA-Z%]|[\r\n]`)
	// notAnError matches the names of the functions whose arguments never become part of an error.
	notAnError = regexp.MustCompile(`^panic$|\.(Debug|Info|Warn|MustCompile)$|(?i:log|logger)\.Error$`)
)

// TestPhrasesAreCurrent checks the list with which stats.RedactMessage recognizes the fixed parts of messages.
func TestPhrasesAreCurrent(t *testing.T) {
	var phrases []string
	for _, s := range sources(t) {
		if !s.isTest() && slices.Contains(phraseDirs, s.dir()) {
			phrases = append(phrases, phrasesIn(s.file)...)
		}
	}
	slices.Sort(phrases)
	want := strings.Join(slices.Compact(phrases), "\n") + "\n"
	path := filepath.Join(moduleRoot(t), "gateway/node/stats/phrases.txt")
	if *updatePhrases {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s is out of date; run: go test ./bench/lint -run Phrases -update-phrases", path)
	}
}

// phrasesIn returns the stretches of several words in a file's string literals.
func phrasesIn(file *ast.File) (phrases []string) {
	ast.Inspect(file, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok {
			return !notAnError.MatchString(types.ExprString(call.Fun))
		}
		text, isLiteral := literalText(n)
		for _, part := range phraseBreak.Split(text, -1) {
			if part = strings.Trim(part, " .,:;()"); len(part) >= minPhraseBytes && strings.Contains(part, " ") {
				phrases = append(phrases, part)
			}
		}
		return !isLiteral
	})
	return phrases
}

// literalText returns the value of a string literal, or of a sum of them.
func literalText(n ast.Node) (text string, ok bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(n.Value)
		return text, err == nil
	case *ast.BinaryExpr:
		left, leftOK := literalText(n.X)
		if right, rightOK := literalText(n.Y); leftOK && rightOK && n.Op == token.ADD {
			return left + right, true
		}
	}
	return "", false
}
