package conf

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/troupedb/troupe/shard/argbuf"
)

const (
	// maxFile bounds the bytes of one file.
	maxFileBytes = 16 << 20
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
func (d *Directive) Location() string { return fmt.Sprintf("%s:%d", d.File, d.Line) }

// Read returns the directives of a file, with those of included files in the place of each include. A line of save or of
// client-output-buffer-limit has the arguments of those before it, too: so the last one says all. Errors name file and line.
func Read(path string) ([]Directive, error) {
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	r := &reader{accumulated: map[string][]string{}}
	if err := r.read(path, text); err != nil {
		return nil, err
	}
	return r.directives, nil
}

type reader struct {
	directives  []Directive
	accumulated map[string][]string // the arguments so far of directives that add up
	dir         string              // as in Redis, later includes are relative to a dir
	files       int
}

func readFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	if len(text) > maxFileBytes {
		return "", fmt.Errorf("%s has more than %d MiB, so it is no configuration file", path, maxFileBytes>>20)
	}
	return string(text), err
}

// parse reads a line. Comments and empty lines have no name.
func parseLine(line string) (d Directive, err error) {
	if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
		return d, nil
	}
	all, ok := argbuf.Split(line)
	if !ok {
		return d, errors.New("the quotes are not balanced")
	}
	return Directive{Name: strings.ToLower(all[0]), Args: all[1:]}, nil
}

func (r *reader) read(path, text string) error {
	for i, line := range strings.Split(text, "\n") {
		d, err := parseLine(line)
		if d.File, d.Line = path, i+1; err != nil {
			return fmt.Errorf("%s: %w", d.Location(), err)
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
				delete(r.accumulated, d.Name)
			} else {
				r.accumulated[d.Name] = append(r.accumulated[d.Name], d.Args...)
				d.Args = r.accumulated[d.Name]
			}
		}
		r.directives = append(r.directives, d)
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
		return fmt.Errorf("%s: include: give one file or pattern", d.Location())
	}
	paths := []string{r.resolve(d.Args[0])}
	if strings.ContainsAny(d.Args[0], "*?[") {
		if paths, err = filepath.Glob(paths[0]); err != nil {
			return fmt.Errorf("%s: include: %w", d.Location(), err)
		}
	}
	for _, path := range paths {
		if r.files++; r.files > maxFiles {
			return fmt.Errorf("%s: include: more than %d files; perhaps one includes itself", d.Location(), maxFiles)
		}
		text, err := readFile(path)
		if err != nil {
			return fmt.Errorf("%s: include: %w", d.Location(), err)
		}
		if err := r.read(path, text); err != nil {
			return err
		}
	}
	return nil
}
