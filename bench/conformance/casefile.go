package conformance

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// A File is a parsed case file, testdata/<Group>/<Name>.case.
type File struct {
	Path  string // includes the .case extension
	Group string
	Name  string
	Cases []*Case
}

// A Case is a named sequence of steps.
type Case struct {
	Name      string
	Protocols []int    // RESP versions to run the case in
	Needs     []string // lower-case commands that the target must support, or the case is skipped
	Steps     []*Step
}

// Op is the operation that a step performs.
type Op int

// Step operations.
const (
	OpCommand Op = iota // send a command and read one reply
	OpSend              // send a command without reading the reply
	OpAsync             // send a command and wait until the client is blocked
	OpRead              // read Count replies
	OpPending           // report whether a reply is available
	OpRaw               // send raw bytes
	OpSleep             // pause for Sleep
)

// A Step is one line of a case.
type Step struct {
	Source    string // the line as written, which is copied into the golden file
	Line      int
	Client    int // connection number, starting at 1
	Op        Op
	Args      []token
	Count     int
	Sleep     time.Duration
	Normalize normalization
	Repeat    int // number of times to send the command; 0 means once
}

// A normalization describes how a reply is transformed before comparison. The zero value leaves the reply unchanged.
type normalization struct {
	unordered, pairs, mask, size, scanall bool
	near, tolerance                       int64 // used only if tolerance > 0
	grep, hide, omit                      *regexp.Regexp
	capture                               string
}

// Load reads all case files under dir, in path order.
func Load(dir string) ([]*File, error) {
	var files []*File
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || filepath.Ext(path) != ".case" {
			return err
		}
		src, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		f, err := parseFile(path, string(src))
		if err == nil {
			files = append(files, f)
		}
		return err
	})
	return files, err
}

func parseFile(path, src string) (*File, error) {
	f := &File{
		Path:  path,
		Group: filepath.Base(filepath.Dir(path)),
		Name:  strings.TrimSuffix(filepath.Base(path), ".case"),
	}
	seen := map[string]bool{}
	var c *Case
	for i, line := range strings.Split(src, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if name, ok := strings.CutPrefix(line, "=== "); ok {
			if seen[name] {
				return nil, fmt.Errorf("%s:%d: duplicate case %q", path, i+1, name)
			}
			seen[name] = true
			c = &Case{Name: name, Protocols: []int{2, 3}}
			f.Cases = append(f.Cases, c)
			continue
		}
		if c == nil {
			return nil, fmt.Errorf("%s:%d: step before the first case", path, i+1)
		}
		if err := c.addLine(line, i+1); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, i+1, err)
		}
	}
	return f, nil
}

func (c *Case) addLine(line string, number int) error {
	toks, err := tokenize(line)
	if err != nil {
		return err
	}
	if len(c.Steps) == 0 && !toks[0].quoted {
		switch toks[0].text {
		case "resp":
			return c.setProtocols(toks[1:])
		case "needs":
			for _, t := range toks[1:] {
				c.Needs = append(c.Needs, strings.ToLower(t.text))
			}
			return nil
		}
	}
	s := &Step{Source: line, Line: number, Client: 1, Count: 1}
	if err := s.parse(toks); err != nil {
		return err
	}
	c.Steps = append(c.Steps, s)
	return nil
}

func (c *Case) setProtocols(toks []token) error {
	if len(toks) != 1 {
		return fmt.Errorf("resp takes exactly one argument")
	}
	switch toks[0].text {
	case "2":
		c.Protocols = []int{2}
	case "3":
		c.Protocols = []int{3}
	case "both":
		c.Protocols = []int{2, 3}
	default:
		return fmt.Errorf("invalid resp version %q", toks[0].text)
	}
	return nil
}

// parse parses the tokens of a line: an optional "@n", then directives, then the command.
func (s *Step) parse(toks []token) error {
	if t := toks[0]; !t.quoted && strings.HasPrefix(t.text, "@") {
		n, err := strconv.Atoi(t.text[1:])
		if err != nil || n < 1 {
			return fmt.Errorf("bad connection number %q", t.text)
		}
		s.Client = n
		toks = toks[1:]
	}
	for len(toks) > 0 && isDirective(toks[0]) {
		n, err := s.directive(toks[0].text, toks[1:])
		if err != nil {
			return err
		}
		toks = toks[1+n:]
	}
	s.Args = toks
	needsCommand := s.Op == OpCommand || s.Op == OpSend || s.Op == OpAsync || s.Op == OpRaw
	if needsCommand != (len(toks) > 0) {
		return fmt.Errorf("command is missing or not allowed here")
	}
	return nil
}

func isDirective(t token) bool {
	return !t.quoted && t.text != "" && t.text[0] >= 'a' && t.text[0] <= 'z'
}

// directive applies a lower-case directive and returns the number of following tokens that it consumed.
func (s *Step) directive(word string, rest []token) (int, error) {
	if n, ok := s.plainDirective(word); ok {
		return n, nil
	}
	if word == "read" && len(rest) == 0 {
		s.Op = OpRead
		return 0, nil
	}
	if len(rest) == 0 {
		return 0, fmt.Errorf("unknown or incomplete directive %q", word)
	}
	arg := rest[0].text
	var err error
	switch word {
	case "read":
		s.Op = OpRead
		s.Count, err = strconv.Atoi(arg)
	case "sleep":
		s.Op = OpSleep
		s.Sleep, err = time.ParseDuration(arg)
	case "grep":
		s.Normalize.grep, err = regexp.Compile(arg)
	case "hide":
		s.Normalize.hide, err = regexp.Compile(arg)
	case "omit":
		s.Normalize.omit, err = regexp.Compile("^(" + arg + ")$")
	case "capture":
		s.Normalize.capture = arg
	case "repeat":
		s.Repeat, err = strconv.Atoi(arg)
	case "near":
		return 2, s.parseNear(rest)
	default:
		err = fmt.Errorf("unknown directive %q", word)
	}
	return 1, err
}

func (s *Step) plainDirective(word string) (int, bool) {
	switch word {
	case "send":
		s.Op = OpSend
	case "async":
		s.Op = OpAsync
	case "raw":
		s.Op = OpRaw
	case "pending":
		s.Op = OpPending
	case "unordered":
		s.Normalize.unordered = true
	case "pairs":
		s.Normalize.pairs = true
	case "mask":
		s.Normalize.mask = true
	case "size":
		s.Normalize.size = true
	case "scanall":
		s.Normalize.scanall = true
	default:
		return 0, false
	}
	return 0, true
}

func (s *Step) parseNear(rest []token) error {
	if len(rest) < 2 {
		return fmt.Errorf("near takes a number and a tolerance")
	}
	var err1, err2 error
	s.Normalize.near, err1 = strconv.ParseInt(rest[0].text, 10, 64)
	s.Normalize.tolerance, err2 = strconv.ParseInt(rest[1].text, 10, 64)
	if err1 != nil || err2 != nil || s.Normalize.tolerance <= 0 {
		return fmt.Errorf("near takes a number and a positive tolerance")
	}
	return nil
}
