package terminal

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"github.com/troupedb/troupe/gateway/suggest"
)

const (
	programName = "troupe"
	hintPrefix  = "`" + programName
	packageDir  = "./cmd/troupe"
	importPath  = "github.com/troupedb/troupe/cmd/troupe"
)

// Program returns what a person types to start this program once more, from the same
// folder.
var Program = sync.OnceValue(func() string {
	executable, err := os.Executable()
	if err != nil {
		return programName
	}
	return program(os.Args[0], executable, isDir(packageDir))
})

// builtToRun is the path of a program that `go run` has built: in a temporary folder
// the first time, in the build cache from then on.
var goRunExecutable = regexp.MustCompile(`[/\\]go-build\d+[/\\]b\d+[/\\]exe[/\\]|[/\\][0-9a-f]{2}[/\\][0-9a-f]{64}-d[/\\]`)

// program is Program for the word by which the system has started the executable.
// inModule tells that the working directory is the module's root.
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

// Hints puts Program into the commands that a text names, see the package's comment.
func ExpandHints(text string) string { return expandHints(text, Program()) }

func expandHints(text, program string) string {
	for _, end := range []string{" ", "`"} {
		text = strings.ReplaceAll(text, hintPrefix+end, "`"+program+end)
	}
	return text
}

// Quote writes a word so that a shell reads it as one.
func Quote(word string) string { return suggest.Quote(word) }
