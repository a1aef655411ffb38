package archive

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// windowBytes is the size of zstd's window. It is part of the format, because readers refuse a larger one.
const windowBytes = 1 << 20

// The constructors below fail only if their options are invalid. A concurrency of 1 keeps the work on the caller's
// goroutine.
var (
	encoders = sync.Pool{New: func() any {
		e, _ := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(windowBytes), zstd.WithEncoderCRC(false), zstd.WithZeroFrames(true))
		return e
	}}
	decoders = sync.Pool{New: func() any {
		d, _ := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(windowBytes))
		return d
	}}
)

// compress calls write with a writer that compresses into dst, as one zstd frame.
func compress(dst io.Writer, write func(io.Writer) error) error {
	e := encoders.Get().(*zstd.Encoder)
	defer func() {
		e.Reset(nil)
		encoders.Put(e)
	}()
	e.Reset(dst)
	if err := write(e); err != nil {
		return err
	}
	return e.Close()
}

// decompress calls read with the decompressed contents of src.
func decompress(src io.Reader, read func(io.Reader) error) error {
	d := decoders.Get().(*zstd.Decoder)
	defer func() {
		_ = d.Reset(nil) // This only releases src.
		decoders.Put(d)
	}()
	if err := d.Reset(src); err != nil {
		return err
	}
	return read(d)
}

// writeJSON writes v as compressed JSON, which must have at most limit bytes.
func writeJSON(dst io.Writer, v any, limit int) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if err := checkJSONSize(text, limit); err != nil {
		return err
	}
	return compress(dst, func(w io.Writer) error {
		_, err := w.Write(text)
		return err
	})
}

// readJSON reverses writeJSON.
func readJSON(src io.Reader, v any, limit int) error {
	return decompress(src, func(r io.Reader) error {
		text, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
		if err != nil {
			return err
		}
		if err := checkJSONSize(text, limit); err != nil {
			return err
		}
		return json.Unmarshal(text, v)
	})
}

// maxJSONValues limits the number of values in a JSON text, because a value of two bytes can need a hundred times as
// much memory once it is decoded. A manifest of the largest cluster has about half as many.
const maxJSONValues = 1 << 16

func checkJSONSize(text []byte, limit int) error {
	if len(text) > limit || bytes.Count(text, []byte(",")) > maxJSONValues {
		return fmt.Errorf("its JSON text has more than %d bytes or %d values", limit, maxJSONValues)
	}
	return nil
}
