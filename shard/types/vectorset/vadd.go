package vectorset

import (
	"cmp"
	"fmt"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/hnsw"
	"github.com/troupedb/troupe/shard/data/vector"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var vaddSpec = command.Spec{
	Name:       "vadd",
	Number:     708,
	Group:      command.GroupModule,
	Module:     command.VectorSetModule,
	Since:      "8.0.0",
	Summary:    "Adds an element to a vector set, or replaces its vector",
	Complexity: "O(log(N)), where N is the number of elements",
	Arity:      -5,
	Flags:      command.Write | command.DenyOOM | command.Module,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "reduce", Type: command.ArgBlock, Token: "REDUCE", Optional: true, Args: []command.Arg{
			{Name: "dim", Type: command.ArgInteger},
		}},
		{Name: "format", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "fp32", Type: command.ArgPureToken, Token: "FP32"},
			{Name: "values", Type: command.ArgPureToken, Token: "VALUES"},
		}},
		{Name: "vector", Type: command.ArgString},
		{Name: "element", Type: command.ArgString},
		{Name: "cas", Type: command.ArgPureToken, Token: "CAS", Optional: true},
		{Name: "quant_type", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "noquant", Type: command.ArgPureToken, Token: "NOQUANT"},
			{Name: "bin", Type: command.ArgPureToken, Token: "BIN"},
			{Name: "q8", Type: command.ArgPureToken, Token: "Q8"},
		}},
		{Name: "build-exploration-factor", Type: command.ArgInteger, Token: "EF", Optional: true},
		{Name: "attributes", Type: command.ArgString, Token: "SETATTR", Optional: true},
		{Name: "numlinks", Type: command.ArgInteger, Token: "M", Optional: true},
	},
}

// The defaults are the same as in Redis.
const (
	defaultBuildEF = 200
	defaultM       = 16
)

const (
	errAddOption    reply.Error = "ERR invalid option after element"
	errM            reply.Error = "ERR invalid M"
	errQuantization reply.Error = "ERR asked quantization mismatch with existing vector set"
	errMMismatch    reply.Error = "ERR asked M value mismatch with existing vector set"
	errNoProjection reply.Error = "ERR cannot add projection to existing set without projection"
	errFull         reply.Error = "ERR vector set is full" + reply.Undone
)

var errProjectionSize = reply.Error(fmt.Sprintf("ERR the product of the dimensions before and after REDUCE exceeds %d",
	vector.MaxProjectionEntries)) + reply.Undone

// addition holds the parsed arguments of VADD.
type addition struct {
	reducedDim    int // 0 without REDUCE
	values        []float32
	name          []byte
	quantization  vector.Quantization
	ef, m         int
	attributes    []byte
	hasAttributes bool
}

func vadd(c *engine.Ctx) {
	a := addition{quantization: vector.Int8, ef: defaultBuildEF, m: defaultM}
	if err := a.parse(c); err != "" {
		c.Out.Error(err)
		return
	}
	s, ok := find(c)
	if !ok {
		return
	}
	if err := a.check(s); err != "" {
		c.Out.Error(err)
		return
	}
	if c.ExceedsBudget(a.work(s)) {
		return
	}
	if s == missing {
		s = a.create(c)
	}
	if s.projection != nil {
		a.values = s.projection.Apply(a.values)
	}
	id, added := s.add(a.name, s.space.Encode(a.values), a.ef)
	if a.hasAttributes {
		s.setAttributes(id, string(a.attributes))
	}
	s.changed(c)
	c.Out.Bool(added)
}

func (a *addition) parse(c *engine.Ctx) (err reply.Error) {
	args := arguments(c.Args[2:])
	if args.option("REDUCE") {
		err = args.integer(&a.reducedDim, 1, vector.MaxDim, errVector)
	}
	var ok bool
	if a.values, ok = args.vector(); err != "" || !ok || a.reducedDim > len(a.values) {
		return errVector
	}
	if len(args) == 0 {
		return errArity(c)
	}
	for a.name = args.next(); len(args) > 0 && err == ""; {
		err = a.parseOption(&args)
	}
	return err
}

func (a *addition) parseOption(args *arguments) reply.Error {
	switch {
	case args.flag("CAS"): // This asks Redis to search on another thread, and has no effect on the result.
	case args.flag("NOQUANT"):
		a.quantization = vector.Float32
	case args.flag("Q8"):
		a.quantization = vector.Int8
	case args.flag("BIN"):
		a.quantization = vector.Binary
	case args.option("EF"):
		return args.integer(&a.ef, 1, maxEF, errEF)
	case args.option("M"):
		return args.integer(&a.m, hnsw.MinM, hnsw.MaxM, errM)
	case args.option("SETATTR"):
		a.attributes, a.hasAttributes = args.next(), true
	default:
		return errAddOption
	}
	return ""
}

// header returns the header of a set that the addition would create.
func (a *addition) header() header {
	h := header{space: vector.Space{Quantization: a.quantization, Dim: cmp.Or(a.reducedDim, len(a.values))}, m: a.m}
	if a.reducedDim != 0 {
		h.inputDim = len(a.values)
	}
	return h
}

// check returns the error for an addition that does not fit the set, or "".
func (a *addition) check(s *Set) reply.Error {
	switch asked, actual := a.header(), s.header(); {
	case s == missing && !asked.valid():
		return errProjectionSize
	case s == missing:
		return ""
	case asked.space.Quantization != actual.space.Quantization:
		return errQuantization
	case asked.m != actual.m:
		return errMMismatch
	case asked.inputDim != 0 && actual.inputDim == 0 && len(a.values) == actual.space.Dim:
		return errNoProjection
	case asked.space.Dim != actual.space.Dim, (asked.inputDim == 0) != (actual.inputDim == 0):
		return errDimension(len(a.values), actual.space.Dim)
	case asked.inputDim != actual.inputDim:
		return errInputDimension(asked.inputDim, actual.inputDim)
	case s.graph.Len() == hnsw.MaxNodes:
		return errFull
	}
	return ""
}

// work estimates the cost of the addition in the unit of ExceedsBudget.
func (a *addition) work(s *Set) int {
	const entriesPerWork = 64
	return s.graph.ConnectWork(a.ef) + a.reducedDim*len(a.values)/entriesPerWork
}

// create stores a new set under the key. The caller must then add an element.
func (a *addition) create(c *engine.Ctx) *Set {
	s, h := newSet(c.KS), a.header()
	s.setHeader(h)
	if h.inputDim != 0 {
		s.projection = vector.NewProjection(h.inputDim, h.space.Dim)
	}
	c.KS.PutObject(&c.Key, 0, s, 0)
	return s
}
