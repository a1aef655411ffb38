package json

import (
	"errors"
	"math"
	"unicode/utf8"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/jsondoc"
	"github.com/troupedb/troupe/shard/data/jsonpath"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Limits on the work of one command, in the units of jsonpath.Matcher.
const (
	// quickWork is what a command may do on an event loop.
	quickWork = 1 << 16
	// A command may do baseWork, and workPerByte for each byte of the document. That allows a filter with several
	// conditions on every value.
	baseWork    = 1 << 22
	workPerByte = 16
	// Each pathBytesPerWork bytes of its longest path add one to workPerByte, because they can be further conditions.
	pathBytesPerWork = 2
	// workPerArg lets a command have any number of simple paths.
	workPerArg = 1 << 11
	// maxWork takes about a second. Beyond it, a command may only do what reading its document twice takes.
	maxWork = 1 << 26
	// Reading or writing bytesPerWork is one unit of work, and changing a match is editWork.
	bytesPerWork = 4
	editWork     = 8
	// bytesPerRead is how many bytes of a document or an argument count as one read; see engine.Ctx.ExceedsBudget.
	bytesPerRead = 32
	// pathByteCost is the cost of parsing one byte of a path, relative to reading one byte of a document.
	pathByteCost = 8
)

// call is one execution of a command. Its buffers are reused by later calls.
type call struct {
	*engine.Ctx
	ref      data.Ref       // the key's record, or 0 if it does not exist
	root     jsondoc.Value  // the document, until it is stored
	size     int            // of the document before the command, in bytes
	paged    *pagedDocument // nil unless the document is paged
	isEdited bool           // The editor has changed a part of the document.

	path      jsonpath.Path
	pathErr   error // is reported only once the path is needed, because a missing key takes precedence
	matcher   jsonpath.Matcher
	isQuick   bool // The matcher has only been given quickWork so far.
	pathBytes int  // the length of the longest path

	input   jsondoc.Builder // the values among the arguments
	editor  jsondoc.Editor
	results results
	printer jsondoc.Printer
	memory  engine.Reservation
}

// handler adapts a command to the engine. run must return an error before it writes a reply or changes anything.
func handler(run func(*call) error) engine.Handler {
	return func(ctx *engine.Ctx) {
		c := engine.Scratch[call](ctx)
		defer c.release()
		c.Ctx, c.pathBytes, c.isQuick, c.matcher.Work = ctx, 0, true, quickWork
		c.matcher.Budget = c
		c.editor.Limit = int(min(ctx.Cfg.MaxBulkLen, maxDocumentBytes))
		if err := run(c); err != nil && !errors.Is(err, errAbandoned) && !errors.Is(err, errReplied) {
			ctx.Out.Error(errorReply(err))
		}
	}
}

// release drops the references to the key and the arguments, and the buffers that are too large to keep.
func (c *call) release() {
	c.unload()
	c.Reserve(&c.memory, 0)
	c.Ctx, c.pathErr = nil, nil
	c.path.Reset()
	c.matcher.Reset()
	c.editor.Trim(engine.MaxScratchBytes)
	c.results.reset()
	c.input.Buf, c.printer = emptied(c.input.Buf), jsondoc.Printer{Buf: emptied(c.printer.Buf)}
}

func emptied(buffer []byte) []byte {
	if cap(buffer) > engine.MaxScratchBytes {
		return nil
	}
	return buffer[:0]
}

func (c *call) wrongArity() error { return commandError(reply.WrongArity(c.Name)) }

// charge returns errAbandoned if processing n bytes is too slow for where the command runs.
func (c *call) charge(n int) error {
	if c.ExceedsBudget(n / bytesPerRead) {
		return errAbandoned
	}
	return nil
}

// reserve accounts for n more bytes in the command's buffers.
func (c *call) reserve(n int) error {
	if !c.Reserve(&c.memory, c.memory.Size()+engine.BufferCopies*n) {
		return errMemory
	}
	return nil
}

// ReserveMatches implements jsonpath.Budget.
func (c *call) ReserveMatches(n int) error {
	const matchBytes = 64 // the value, and its entries in the editor and in the results
	return c.reserve(n * matchBytes)
}

// open looks up the key, which need not exist. It also parses the path in the argument at the given index, or the
// legacy path "." if there is no such argument.
func (c *call) open(pathIndex int) error {
	if pathIndex >= len(c.Args) {
		c.path.Legacy = true
	} else if err := c.setPath(c.Args[pathIndex]); err != nil {
		return err
	}
	return c.load()
}

// unload drops the references to the document.
func (c *call) unload() {
	if c.paged != nil {
		c.paged.pages.DiscardDrafts()
		c.paged.charge() // Even a read can add indexes.
	}
	c.ref, c.root, c.size, c.paged, c.isEdited = 0, jsondoc.Value{}, 0, nil, false
}

// load looks up the key, which need not exist.
func (c *call) load() error {
	c.unload()
	if c.ref = c.Find(); c.ref == 0 {
		return nil
	}
	if c.KS.Kind(c.ref) != Kind {
		return errWrongType
	}
	c.root, c.paged = documentOf(c.KS, c.ref)
	c.size = c.root.Size()
	if c.paged != nil {
		c.paged.pages.PageBytes = pageBytes(c.Cfg)
	}
	return nil
}

// openExisting is like open for a key that must exist.
func (c *call) openExisting(pathIndex int) error {
	err := c.open(pathIndex)
	if err == nil && c.ref == 0 {
		return errNoKey
	}
	return err
}

func (c *call) setPath(text []byte) error {
	if err := c.charge(len(text) * pathByteCost); err != nil {
		return err
	}
	if !utf8.Valid(text) {
		return errNotUTF8
	}
	c.pathErr, c.pathBytes = c.path.Parse(text), max(c.pathBytes, len(text))
	return nil
}

// isRoot reports whether the path is "$" or ".".
func (c *call) isRoot() bool { return c.pathErr == nil && c.path.IsRoot() }

// matches returns the matches of the path. They are valid until the next search.
func (c *call) matches() ([]jsondoc.Value, error) {
	if c.pathErr != nil {
		return nil, c.pathErr
	}
	return c.search(&c.path)
}

func (c *call) search(p *jsonpath.Path) ([]jsondoc.Value, error) {
	found, err := c.matcher.Find(p, c.root)
	if errors.Is(err, jsonpath.ErrTooComplex) && c.isQuick {
		if err := c.allowFullWork(); err != nil {
			return nil, err
		}
		return c.matcher.Find(p, c.root)
	}
	return found, err
}

// fullWork returns the command's limit.
func (c *call) fullWork() int {
	const usualArgs = 4
	work := baseWork + (workPerByte+c.pathBytes/pathBytesPerWork)*c.size + workPerArg*max(0, len(c.Args)-usualArgs)
	return min(work, maxWork+2*c.size/bytesPerWork)
}

// allowFullWork raises the matcher's work from quickWork to the command's limit.
func (c *call) allowFullWork() error {
	c.isQuick, c.matcher.Work = false, c.fullWork()
	return c.charge(math.MaxInt)
}

// spend accounts for work that a command does for each match, because a path can match a large value many times.
func (c *call) spend(work int) error {
	if c.matcher.Work < work && c.isQuick {
		if err := c.allowFullWork(); err != nil {
			return err
		}
	}
	if c.matcher.Work -= work; c.matcher.Work < 0 {
		return errTooComplex
	}
	return nil
}

// parse returns the value of an argument, whose arrays have the given format; see jsondoc.Builder.Parse.
func (c *call) parse(text []byte, floats jsondoc.Format) (v jsondoc.Value, err error) {
	if err = c.charge(len(text)); err != nil {
		return v, err
	}
	if !utf8.Valid(text) {
		return v, errNotUTF8
	}
	if err = c.reserve(len(text)); err != nil {
		return v, err
	}
	start := len(c.input.Buf)
	if err = c.input.Parse(text, floats); err != nil {
		return v, err
	}
	return jsondoc.Root(c.input.Buf[start:]), nil
}

// integer returns the argument at index i, or the given default if there is none.
func (c *call) integer(i int, absent int64) (int64, error) {
	if i >= len(c.Args) {
		return absent, nil
	}
	n, ok := num.ParseInt(c.Args[i])
	if !ok {
		return 0, errNotInteger
	}
	return n, nil
}

// store replaces the document, which keeps its expiry, and publishes the event. c.root is invalid afterwards.
func (c *call) store(document []byte, event string) {
	switch {
	case jsondoc.Root(document).IsPaged():
		c.paged.pages.Commit(document)
	case needsPages(c.Cfg, document, c.isEdited):
		c.KS.PutObject(&c.Key, c.ref, divide(c.KS, c.Cfg, document), c.expiry())
	case c.ref == 0 || c.paged != nil:
		c.KS.PutPacked(&c.Key, c.ref, Kind, document, c.expiry())
	default:
		c.KS.EditPacked(&c.Key, c.ref)
		c.KS.StorePacked(&c.Key, c.ref, document)
	}
	c.Changed(engine.NotifyModule, event)
}

func (c *call) expiry() int64 {
	if c.ref == 0 {
		return 0
	}
	return c.KS.Expiry(c.ref)
}

// fitsIn reports whether a value of the given height may be nested within depth containers.
func fitsIn(depth, height int) bool { return depth+height <= jsondoc.MaxDepth }
