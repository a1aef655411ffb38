package report

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// Document is a report that can be saved, which is a Report or a Scale.
type Document interface {
	WriteJSON(io.Writer) error
	WriteSVG(io.Writer) error
	WriteHTML(io.Writer) error
}

// Files holds the files of --out and --chart. They are created before the run, so that a bad path fails immediately.
// They keep temporary names until they are written, so that an existing report survives a failed run.
type Files []pendingFile

type pendingFile struct {
	path  string
	file  *os.File
	write func(Document, io.Writer) error
}

// CreateFiles prepares a JSON report at the path out and a chart at the path chart. It skips an empty path. The caller
// must call Discard.
func CreateFiles(out, chart string) (Files, error) {
	var files Files
	add := func(flag, path string, write func(Document, io.Writer) error) error {
		f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-*")
		if err != nil {
			return fmt.Errorf("--%s %s cannot be written; choose a file in an existing, writable directory (%w)",
				flag, path, err)
		}
		files = append(files, pendingFile{path: path, file: f, write: write})
		return nil
	}
	var errs []error
	if out != "" {
		errs = append(errs, add("out", out, Document.WriteJSON))
	}
	if chart != "" {
		write, err := chartWriter(chart)
		if err == nil {
			err = add("chart", chart, write)
		}
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		files.Discard()
		return nil, err
	}
	return files, nil
}

// CheckChartPath returns an error unless path is empty or has the extension of a supported chart format.
func CheckChartPath(path string) error {
	if path == "" {
		return nil
	}
	_, err := chartWriter(path)
	return err
}

func chartWriter(path string) (func(Document, io.Writer) error, error) {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".svg":
		return Document.WriteSVG, nil
	case ".html", ".htm":
		return Document.WriteHTML, nil
	}
	return nil, fmt.Errorf("--chart %s: the file name must end in .svg or .html", path)
}

// outputMode makes a report world-readable, as a shell redirection would.
const outputMode = 0o644

// Write writes every file and renames it to its final path.
func (files Files) Write(d Document) error {
	for _, o := range files {
		err := errors.Join(o.write(d, o.file), o.file.Chmod(outputMode), o.file.Close())
		if err == nil {
			err = os.Rename(o.file.Name(), o.path)
		}
		if err != nil {
			return fmt.Errorf("writing %s: %w", o.path, err)
		}
	}
	return nil
}

// Discard removes the temporary files. It has no effect after a successful Write.
func (files Files) Discard() {
	for _, o := range files {
		o.file.Close()
		os.Remove(o.file.Name())
	}
}
