package terminal

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"github.com/troupedb/troupe/gateway/node/suggest"
)

const (
	programName = "troupe"
	hintPrefix  = "`" + programName
	packageDir  = "./cmd/troupe"
	importPath  = "github.com/troupedb/troupe/cmd/troupe"
)

// Program returns the shell command that would start this program again from the current working directory.
var Program = sync.OnceValue(func() string {
	executable, err := os.Executable()
	if err != nil {
		return programName
	}
	return program(os.Args[0], executable, isDir(packageDir))
})

// goRunExecutable matches the path of an executable built by `go run`. The executable is in a temporary directory on
// the first run and in the build cache on later runs.
var goRunExecutable = regexp.MustCompile(
	`[/\\]go-build\d+[/\\]b\d+[/\\]exe[/\\]|[/\\][0-9a-f]{2}[/\\][0-9a-f]{64}-d[/\\]`)

// program implements Program for the given argv[0] and executable path. inModule is set if the working directory is the
// module root.
func program(argv0, executable string, inModule bool) string {
	switch {
	case goRunExecutable.MatchString(filepath.Clean(executable)) && inModule:
		return "go run " + packageDir
	case goRunExecutable.MatchString(filepath.Clean(executable)):
		return "go run " + importPath
	}
	return Quote(argv0)
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// ExpandHints replaces the leading "troupe" of each backquoted command in text with the result of Program.
func ExpandHints(text string) string { return expandHints(text, Program()) }

func expandHints(text, program string) string {
	for _, end := range []string{" ", "`"} {
		text = strings.ReplaceAll(text, hintPrefix+end, "`"+program+end)
	}
	return text
}

// Quote quotes a word, if necessary, so that a shell reads it as one argument.
func Quote(word string) string { return suggest.Quote(word) }
