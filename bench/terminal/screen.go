package terminal

import (
	"bytes"
	"io"
	"os"

	"golang.org/x/term"
)

// defaultWidth is the number of columns assumed if the terminal size is unknown.
const defaultWidth = 80

// Screen wraps standard output or standard error and applies ExpandHints to everything written to it.
type Screen struct{ file *os.File }

// NewScreen returns a Screen that writes to file.
func NewScreen(file *os.File) *Screen { return &Screen{file} }

// Write implements io.Writer.
func (s *Screen) Write(p []byte) (int, error) {
	text := p
	if Program() != programName && bytes.Contains(p, []byte(hintPrefix)) {
		text = []byte(ExpandHints(string(p)))
	}
	if n, err := s.file.Write(text); err != nil {
		return min(n, len(p)), err
	}
	return len(p), nil
}

// IsTerminal reports whether w is a terminal.
func IsTerminal(w io.Writer) bool {
	f := fileOf(w)
	return f != nil && term.IsTerminal(int(f.Fd()))
}

// Width returns the width of w in columns, or 80 if w is not a terminal or its size is unknown.
func Width(w io.Writer) int {
	if f := fileOf(w); f != nil {
		if columns, _, err := term.GetSize(int(f.Fd())); err == nil && columns > 0 {
			return columns
		}
	}
	return defaultWidth
}

func fileOf(w io.Writer) *os.File {
	switch w := w.(type) {
	case *Screen:
		return w.file
	case *os.File:
		return w
	case interface{ Unwrap() io.Writer }:
		return fileOf(w.Unwrap())
	}
	return nil
}

// ReadPassword reads a line from a terminal without echoing it.
func ReadPassword(f *os.File) (string, error) {
	password, err := term.ReadPassword(int(f.Fd()))
	return string(password), err
}
