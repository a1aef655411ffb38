package conf

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/troupedb/troupe/shard/words"
)

const (
	// maxFile bounds the bytes of one file.
	maxFile = 16 << 20
	// maxFiles bounds the files that are read for one, so that a circle of includes ends.
	maxFiles = 1000
)

// Directive is one line of a file.
type Directive struct {
	Name string // in lower case
	Args []string
	File string
	Line int // from 1
}

// Value returns the arguments as CONFIG SET takes them.
func (d *Directive) Value() string { return strings.Join(d.Args, " ") }

// Where returns "file:line".
func (d *Directive) Where() string { return fmt.Sprintf("%s:%d", d.File, d.Line) }

// Read returns the directives of a file, with those of included files in the place of each include. A line of save or of
// client-output-buffer-limit has the arguments of those before it, too: so the last one says all. Errors name file and line.
func Read(path string) ([]Directive, error) {
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	r := &reader{sums: map[string][]string{}}
	if err := r.read(path, text); err != nil {
		return nil, err
	}
	return r.all, nil
}

type reader struct {
	all   []Directive
	sums  map[string][]string // the arguments so far of directives that add up
	dir   string              // as in Redis, later includes are relative to a dir
	files int
}

func readFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFile+1))
	if len(text) > maxFile {
		return "", fmt.Errorf("%s has more than %d MiB, so it is no configuration file", path, maxFile>>20)
	}
	return string(text), err
}

// parse reads a line. Comments and empty lines have no name.
func parse(line string) (d Directive, err error) {
	if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
		return d, nil
	}
	all, ok := words.Split(line)
	if !ok {
		return d, errors.New("the quotes are not balanced")
	}
	return Directive{Name: strings.ToLower(all[0]), Args: all[1:]}, nil
}

func (r *reader) read(path, text string) error {
	for i, line := range strings.Split(text, "\n") {
		d, err := parse(line)
		if d.File, d.Line = path, i+1; err != nil {
			return fmt.Errorf("%s: %w", d.Where(), err)
		}
		switch d.Name {
		case "":
			continue
		case "include":
			if err := r.include(&d); err != nil {
				return err
			}
			continue
		case "dir":
			r.dir = r.resolve(d.Value())
		case "save", "client-output-buffer-limit":
			if d.Value() == "" {
				delete(r.sums, d.Name)
			} else {
				r.sums[d.Name] = append(r.sums[d.Name], d.Args...)
				d.Args = r.sums[d.Name]
			}
		}
		r.all = append(r.all, d)
	}
	return nil
}

func (r *reader) resolve(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(r.dir, path)
}

// include reads a file, or those that match a pattern in the order of their names.
func (r *reader) include(d *Directive) (err error) {
	if len(d.Args) != 1 {
		return fmt.Errorf("%s: include: give one file or pattern", d.Where())
	}
	paths := []string{r.resolve(d.Args[0])}
	if strings.ContainsAny(d.Args[0], "*?[") {
		if paths, err = filepath.Glob(paths[0]); err != nil {
			return fmt.Errorf("%s: include: %w", d.Where(), err)
		}
	}
	for _, path := range paths {
		if r.files++; r.files > maxFiles {
			return fmt.Errorf("%s: include: more than %d files; perhaps one includes itself", d.Where(), maxFiles)
		}
		text, err := readFile(path)
		if err != nil {
			return fmt.Errorf("%s: include: %w", d.Where(), err)
		}
		if err := r.read(path, text); err != nil {
			return err
		}
	}
	return nil
}
