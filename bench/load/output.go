package load

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/troupedb/troupe/bench/load/report"
)

// output is a file that is written only if the run succeeds. It is created before the run, so that a bad path fails
// immediately. It keeps a temporary name until the run ends, so that an existing report survives a failed run.
type output struct {
	path  string
	file  *os.File
	write func(*report.Report, io.Writer) error
}

type outputs []output

func openOutputs(c Config) (outputs, error) {
	var files outputs
	add := func(flag, path string, write func(*report.Report, io.Writer) error) error {
		f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
		if err != nil {
			return fmt.Errorf("--%s %s cannot be written; choose a file in an existing, writable directory (%w)",
				flag, path, err)
		}
		files = append(files, output{path: path, file: f, write: write})
		return nil
	}
	var errs []error
	if c.Out != "" {
		errs = append(errs, add("out", c.Out, (*report.Report).WriteJSON))
	}
	if c.Chart != "" {
		write, err := chartWriter(c.Chart)
		if err == nil {
			err = add("chart", c.Chart, write)
		}
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		files.discard()
		return nil, err
	}
	return files, nil
}

func chartWriter(path string) (func(*report.Report, io.Writer) error, error) {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".svg":
		return (*report.Report).WriteSVG, nil
	case ".html", ".htm":
		return (*report.Report).WriteHTML, nil
	}
	return nil, fmt.Errorf("--chart %s: the file name must end in .svg or .html", path)
}

// outputMode makes a report world-readable, as a shell redirection would.
const outputMode = 0o644

// write writes every file and renames it to its final path.
func (files outputs) write(r *report.Report) error {
	for _, o := range files {
		err := errors.Join(o.write(r, o.file), o.file.Chmod(outputMode), o.file.Close())
		if err == nil {
			err = os.Rename(o.file.Name(), o.path)
		}
		if err != nil {
			return fmt.Errorf("writing %s: %w", o.path, err)
		}
	}
	return nil
}

// discard removes the temporary files. It has no effect after a successful write.
func (files outputs) discard() {
	for _, o := range files {
		o.file.Close()
		os.Remove(o.file.Name())
	}
}
