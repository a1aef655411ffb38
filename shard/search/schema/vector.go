package schema

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/data/vector"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
)

// Algorithm is the way in which a vector field is searched.
type Algorithm byte

// The algorithms. Vamana is built as HNSW, without compression.
const (
	Flat Algorithm = iota
	HNSW
	Vamana
)

// String returns the keyword for a.
func (a Algorithm) String() string { return algorithmNames[a] }

// Limits on a vector field, which bound the work of adding one vector.
const (
	MaxDim            = 1 << 15
	MaxM              = 512
	MaxEFConstruction = 4096
)

// VectorOptions describes a vector field.
type VectorOptions struct {
	Algorithm Algorithm
	vector.Format
	// These tune the graph, unless the algorithm is Flat. For Vamana, they follow from its own parameters.
	M, EFConstruction, EFRuntime int
	Epsilon                      float64

	// These parameters of Vamana only affect FT.INFO. Apart from MaxDegree, they are zero unless they were given.
	MaxDegree, TrainingThreshold, ReducedDim int
	Compression                              string
}

// ElementName returns the value of the parameter TYPE.
func (v *VectorOptions) ElementName() string { return elementNames[v.Element] }

// MetricName returns the value of the parameter DISTANCE_METRIC.
func (v *VectorOptions) MetricName() string { return metricNames[v.Metric] }

var (
	algorithmNames = []string{Flat: "FLAT", HNSW: "HNSW", Vamana: "SVS-VAMANA"}
	elementNames   = []string{
		vector.ElementFloat32: "FLOAT32", vector.ElementFloat64: "FLOAT64", vector.ElementFloat16: "FLOAT16",
		vector.ElementBFloat16: "BFLOAT16", vector.ElementInt8: "INT8", vector.ElementUint8: "UINT8",
	}
	metricNames      = []string{vector.L2: "L2", vector.InnerProduct: "IP", vector.Cosine: "COSINE"}
	compressionNames = []string{"LVQ8", "LVQ4", "LVQ4x4", "LVQ4x8", "LeanVec4x8", "LeanVec8x8"}

	requiredParameters = []string{"TYPE", "DIM", "DISTANCE_METRIC"}
	optionalParameters = [][]string{
		Flat: {"INITIAL_CAP", "BLOCK_SIZE"},
		HNSW: {"INITIAL_CAP", "M", "EF_CONSTRUCTION", "EF_RUNTIME", "EPSILON"},
		Vamana: {
			"GRAPH_MAX_DEGREE", "CONSTRUCTION_WINDOW_SIZE", "SEARCH_WINDOW_SIZE", "EPSILON", "COMPRESSION",
			"TRAINING_THRESHOLD", "REDUCE",
		},
	}
	defaultVectorOptions = VectorOptions{M: 16, MaxDegree: 32, EFConstruction: 200, EFRuntime: 10, Epsilon: 0.01}
)

// choose reads one of the names and returns its position.
func choose[T ~byte | ~int](p *parser, names []string) (T, error) {
	arg, err := p.Bytes()
	i := find(names, arg)
	if i < 0 {
		return 0, cmp.Or[error](err, option.ErrUnknown)
	}
	return T(i), nil
}

func (p *parser) vector(v *VectorOptions) (err error) {
	*v = defaultVectorOptions
	v.Algorithm, err = choose[Algorithm](p, algorithmNames)
	if err != nil {
		return option.Bad("vector similarity algorithm", err)
	}
	count, err := p.Count()
	switch {
	case err != nil:
		return option.Bad("vector similarity number of parameters", err)
	case count%2 != 0:
		return option.Errorf("Bad number of arguments for vector similarity index: got %d but expected even number "+
			"as algorithm parameters (should be submitted as named arguments)", count)
	}
	if err := p.vectorParameters(v, count); err != nil || v.Algorithm != Vamana {
		return err
	}
	return v.checkVamana()
}

func (p *parser) vectorParameters(v *VectorOptions, count int) error {
	missing := slices.Clone(requiredParameters)
	for read := 0; read < count; read += 2 {
		if p.Len() == 0 {
			return option.Errorf("Expected %d parameters but got %d", count, read)
		}
		name := p.Keyword()
		if !slices.Contains(requiredParameters, name) && !slices.Contains(optionalParameters[v.Algorithm], name) {
			return option.Errorf("Bad arguments for algorithm %v: %s", v.Algorithm, p.Last())
		}
		if err := p.vectorParameter(v, name); err != nil {
			return option.Errorf("Bad arguments for vector similarity %v index `%s`: %v", v.Algorithm, name, err)
		}
		missing = slices.DeleteFunc(missing, func(required string) bool { return required == name })
	}
	if len(missing) > 0 {
		return option.Errorf("Missing mandatory parameter: cannot create %v index without specifying %s argument",
			v.Algorithm, missing[0])
	}
	return nil
}

func (p *parser) vectorParameter(v *VectorOptions, name string) (err error) {
	switch name {
	case "TYPE":
		v.Element, err = choose[vector.Element](p, elementNames)
	case "DISTANCE_METRIC":
		v.Metric, err = choose[vector.Metric](p, metricNames)
	case "DIM":
		v.Dim, err = p.Int(1, MaxDim)
	case "M":
		v.M, err = p.Int(1, MaxM)
	case "GRAPH_MAX_DEGREE": // The lowest level of HNSW has twice as many edges as M says.
		v.MaxDegree, err = p.Int(1, 2*MaxM)
		v.M = (v.MaxDegree + 1) / 2
	case "EF_CONSTRUCTION", "CONSTRUCTION_WINDOW_SIZE":
		v.EFConstruction, err = p.Int(1, MaxEFConstruction)
	case "EF_RUNTIME", "SEARCH_WINDOW_SIZE":
		v.EFRuntime, err = p.Int(1, math.MaxInt32)
	case "EPSILON":
		v.Epsilon, err = p.Float()
		if v.Epsilon < 0 {
			err = option.ErrRange
		}
	case "COMPRESSION":
		var i int
		i, err = choose[int](p, compressionNames)
		v.Compression = compressionNames[i]
	case "TRAINING_THRESHOLD":
		v.TrainingThreshold, err = p.Int(1, math.MaxInt)
	case "REDUCE":
		v.ReducedDim, err = p.Int(1, math.MaxInt)
	case "BLOCK_SIZE":
		_, err = p.Int(1, math.MaxInt)
	case "INITIAL_CAP":
		_, err = p.Count()
	}
	return err
}

const minTrainingThreshold = 1024

// ReducesDim reports whether the compression is of a kind to which ReducedDim applies.
func (v *VectorOptions) ReducesDim() bool { return strings.HasPrefix(v.Compression, "LeanVec") }

func (v *VectorOptions) checkVamana() error {
	switch {
	case v.Element != vector.ElementFloat16 && v.Element != vector.ElementFloat32:
		return reply.Error("Not supported data type is given. Expected: FLOAT16, FLOAT32")
	case v.TrainingThreshold > 0 && v.TrainingThreshold < minTrainingThreshold:
		return option.Errorf("Invalid TRAINING_THRESHOLD: cannot be lower than %d", minTrainingThreshold)
	case v.TrainingThreshold > 0 && v.Compression == "":
		return reply.Error("TRAINING_THRESHOLD is irrelevant when compression was not requested")
	case v.ReducedDim > 0 && !v.ReducesDim():
		return reply.Error("REDUCE is irrelevant when compression is not of type LeanVec")
	}
	return nil
}
