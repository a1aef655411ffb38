package rdb

import (
	"errors"
	"fmt"
)

// maxLibraries and maxLibraryBytes limit the function libraries in a file or payload.
const (
	maxLibraries    = 1 << 14
	maxLibraryBytes = 4 << 20
)

var (
	errNoLibrary = errors.New("given type is not a function")
	errLibraries = fmt.Errorf("more than %d function libraries, or more than %d bytes of library code",
		maxLibraries, maxLibraryBytes)
)

// Libraries writes the source code of function libraries.
func (w *Writer) Libraries(sources []string) { w.write(encodeLibraries(&w.e, sources)) }

// LibrariesPayload returns the FUNCTION DUMP payload for libraries with the given source code.
func LibrariesPayload(sources []string) []byte {
	return AppendFooter(encodeLibraries(&Encoder{}, sources))
}

func encodeLibraries(e *Encoder, sources []string) (b []byte) {
	for _, code := range sources {
		b = e.text(append(b, opFunction), []byte(code))
	}
	return b
}

// ReadLibraries returns the source code of the libraries in a FUNCTION DUMP payload. It returns ErrFooter if the
// version or checksum is invalid.
func ReadLibraries(payload []byte) (sources []string, err error) {
	if !hasFooter(payload) {
		return nil, ErrFooter
	}
	d := decoder{source: source{buf: payload[:len(payload)-footerBytes], budget: budget{limit: maxLibraryBytes}}}
	for d.err == nil && d.pos < len(d.buf) {
		op := d.byte()
		if op != opFunction && op != opOldFunction {
			return nil, errNoLibrary
		}
		sources = appendLibrary(sources, &d, op)
	}
	if errors.Is(d.err, ErrTooLarge) {
		return nil, errLibraries
	}
	return sources, d.err
}

// appendLibrary reads the library that follows op.
func appendLibrary(sources []string, d *decoder, op byte) []string {
	shebang := ""
	if op == opOldFunction { // the Redis 7.0 release candidates wrote name, engine and description separately
		name := string(d.text())
		shebang = "#!" + string(d.text()) + " name=" + name + "\n"
		if d.length() != 0 {
			d.text()
		}
	}
	sources = append(sources, shebang+string(d.text()))
	size := 0
	for _, code := range sources {
		size += len(code)
	}
	if len(sources) > maxLibraries || size > maxLibraryBytes {
		d.fail("%w", errLibraries)
	}
	return sources
}
