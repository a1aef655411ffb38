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
	// maxFileBytes limits the size of one file.
	maxFileBytes = 16 << 20
	// maxFiles limits the number of included files, so that an include cycle terminates.
	maxFiles = 1000
)

// Directive is one parsed line of a configuration file.
type Directive struct {
	Name string // in lower case
	Args []string
	File string
	Line int // starting at 1
}

// Value returns the arguments joined by spaces, the form that CONFIG SET accepts.
func (d *Directive) Value() string { return strings.Join(d.Args, " ") }

// Location returns the directive's position as "file:line".
func (d *Directive) Location() string { return fmt.Sprintf("%s:%d", d.File, d.Line) }

// Read returns the directives in a file, with each include replaced by the directives of the included files. The
// arguments of save and client-output-buffer-limit accumulate across lines, so the last such directive holds the
// complete value. Errors include the file name and line number.
func Read(path string) ([]Directive, error) { return ReadFrom("", path) }

// ReadFrom is like Read, but resolves the relative paths in the file as if dir were the working directory.
func ReadFrom(dir, path string) ([]Directive, error) {
	text, err := readFile(path)
	if err != nil {
		return nil, err
	}
	r := &reader{accumulated: map[string][]string{}, dir: dir}
	if err := r.read(path, text); err != nil {
		return nil, err
	}
	return r.directives, nil
}

type reader struct {
	directives  []Directive
	accumulated map[string][]string // arguments seen so far for each accumulating directive
	dir         string              // as in Redis, includes are relative to the preceding dir directive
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
		return "", fmt.Errorf("%s is larger than the %d MiB limit for configuration files", path, maxFileBytes>>20)
	}
	return string(text), err
}

// parseLine parses one line. For a comment or empty line, it returns a directive without a name.
func parseLine(line string) (d Directive, err error) {
	if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
		return d, nil
	}
	fields, ok := argbuf.Split(line)
	if !ok {
		return d, errors.New("unbalanced quotes")
	}
	return Directive{Name: strings.ToLower(fields[0]), Args: fields[1:]}, nil
}

func (r *reader) read(path, text string) error {
	for i, line := range strings.Split(text, "\n") {
		d, err := parseLine(line)
		d.File, d.Line = path, i+1
		if err != nil {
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

// include reads an included file, or all files that match a pattern, in name order.
func (r *reader) include(d *Directive) (err error) {
	if len(d.Args) != 1 {
		return fmt.Errorf("%s: include: expected exactly one file or pattern", d.Location())
	}
	paths := []string{r.resolve(d.Args[0])}
	if strings.ContainsAny(d.Args[0], "*?[") {
		if paths, err = filepath.Glob(paths[0]); err != nil {
			return fmt.Errorf("%s: include: %w", d.Location(), err)
		}
	}
	for _, path := range paths {
		if r.files++; r.files > maxFiles {
			return fmt.Errorf("%s: include: more than %d files; check whether a file includes itself",
				d.Location(), maxFiles)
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
