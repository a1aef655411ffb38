package rdb

import (
	"errors"
	"fmt"

	"github.com/troupedb/troupe/shard/storage/rdb/codec"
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
	return AppendFooter(encodeLibraries(&codec.Encoder{}, sources))
}

func encodeLibraries(e *codec.Encoder, sources []string) (b []byte) {
	for _, code := range sources {
		b = e.Text(append(b, opFunction), []byte(code))
	}
	return b
}

// ReadLibraries returns the source code of the libraries in a FUNCTION DUMP payload. It returns ErrFooter if the
// version or checksum is invalid.
func ReadLibraries(payload []byte) (sources []string, err error) {
	if !hasFooter(payload) {
		return nil, ErrFooter
	}
	d := codec.NewPayloadDecoder(payload[:len(payload)-footerBytes], maxLibraryBytes, false)
	for d.Err() == nil && len(d.Rest()) > 0 {
		op := d.Byte()
		if op != opFunction && op != opOldFunction {
			return nil, errNoLibrary
		}
		sources = appendLibrary(sources, d, op)
	}
	if errors.Is(d.Err(), ErrTooLarge) {
		return nil, errLibraries
	}
	return sources, d.Err()
}

// appendLibrary reads the library that follows op.
func appendLibrary(sources []string, d *codec.Decoder, op byte) []string {
	shebang := ""
	if op == opOldFunction { // the Redis 7.0 release candidates wrote name, engine and description separately
		name := string(d.Text())
		shebang = "#!" + string(d.Text()) + " name=" + name + "\n"
		if d.Length() != 0 {
			d.Text()
		}
	}
	sources = append(sources, shebang+string(d.Text()))
	size := 0
	for _, code := range sources {
		size += len(code)
	}
	if len(sources) > maxLibraries || size > maxLibraryBytes {
		d.Fail("%w", errLibraries)
	}
	return sources
}
