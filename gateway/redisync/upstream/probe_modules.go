package upstream

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// The types of RedisJSON and RedisBloom, as TYPE reports them.
const (
	typeJSON     = "ReJSON-RL"
	typeBloom    = "MBbloom--"
	typeCuckoo   = "MBbloomCF"
	typeCountMin = "CMSk-TYPE"
	typeTopK     = "TopK-TYPE"
	typeTDigest  = "TDIS-TYPE"
)

const (
	// parseTolerance is the allowed relative difference between two floats in a document.
	parseTolerance = 1e-14
	// meanTolerance is the allowed difference between the means of two t-digests, relative to their largest magnitude.
	meanTolerance = 1e-9
)

// A moduleReader says how a probeModule reads and compares a value. No command reads these types in small pages, so a
// probeSize comes first, and limits how many values are read at a time.
type moduleReader struct {
	requests func(key, cursor string) []request
	same     func(source, local []client.Value) bool
	chunked  bool // the first reply begins with the cursor of the next chunk, or 0
}

var moduleReaders = map[string]moduleReader{
	typeJSON: {
		requests: func(key, _ string) []request { return []request{{"JSON.GET", key}} },
		same:     sameDocument,
	},
	typeBloom:  filterReader("BF"),
	typeCuckoo: filterReader("CF"),
	typeCountMin: { // Only DUMP shows the counters.
		requests: func(key, _ string) []request { return []request{{"CMS.INFO", key}, {"DUMP", key}} },
		same:     sameCountMin,
	},
	typeTopK: {
		requests: func(key, _ string) []request {
			return []request{{"TOPK.INFO", key}, {"TOPK.LIST", key, "WITHCOUNT"}}
		},
		same: sameTopK,
	},
	typeTDigest: {
		requests: func(key, _ string) []request {
			return []request{
				{"TDIGEST.INFO", key}, {"TDIGEST.MIN", key}, {"TDIGEST.MAX", key},
				{"TDIGEST.TRIMMED_MEAN", key, "0", "1"},
			}
		},
		same: sameTDigest,
	},
	typeSuggestions: { // Only DUMP shows the scores as they are stored.
		requests: func(key, _ string) []request { return []request{{"DUMP", key}} },
		same:     sameSuggestions,
	},
}

// filterReader compares every byte of a filter. DEBUG covers an empty cuckoo filter, which has no chunks.
func filterReader(prefix string) moduleReader {
	return moduleReader{
		requests: func(key, cursor string) []request {
			return []request{{prefix + ".SCANDUMP", key, cmp.Or(cursor, "0")}, {prefix + ".DEBUG", key}}
		},
		same:    func(source, local []client.Value) bool { return slices.EqualFunc(source, local, sameReply) },
		chunked: true,
	}
}

func sameDocument(source, local []client.Value) bool {
	if sameReply(source[0], local[0]) {
		return true
	}
	a, errA := decodeJSON(source[0].Text)
	b, errB := decodeJSON(local[0].Text)
	return errA == nil && errB == nil && sameJSON(a, b, false)
}

func decodeJSON(text []byte) (value any, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	err = d.Decode(&value)
	return value, err
}

// sameJSON compares two results of decodeJSON. The order of an object's members does not matter.
func sameJSON(source, local any, inArray bool) bool {
	switch a := source.(type) {
	case map[string]any:
		b, ok := local.(map[string]any)
		return ok && maps.EqualFunc(a, b, func(x, y any) bool { return sameJSON(x, y, false) })
	case []any:
		b, ok := local.([]any)
		return ok && slices.EqualFunc(a, b, func(x, y any) bool { return sameJSON(x, y, true) })
	case json.Number:
		b, ok := local.(json.Number)
		return ok && (a == b || sameFloat(a, b, inArray))
	}
	return source == local
}

// sameFloat reports whether two numbers are floats that differ only because of RedisJSON's rounding. Its parser is
// inexact, and it prints fewer digits for an array whose elements it can store in a narrower format.
func sameFloat(source, local json.Number, inArray bool) bool {
	x, errX := source.Float64()
	y, errY := local.Float64()
	if errX != nil || errY != nil || !isFloat(source) || !isFloat(local) {
		return false
	}
	if inArray && significantDigits(x) < significantDigits(y) {
		fraction, exponent := math.Frexp(x)
		for _, bits := range narrowPrecisions {
			if math.Ldexp(math.RoundToEven(math.Ldexp(fraction, bits)), exponent-bits) == y {
				return true
			}
		}
	}
	return math.Abs(x-y) <= parseTolerance*math.Abs(x)
}

// significantDigits returns the number of digits in the shortest decimal form of x.
func significantDigits(x float64) int {
	return strings.IndexByte(strings.Replace(strconv.FormatFloat(math.Abs(x), 'e', -1, 64), ".", "", 1), 'e')
}

// narrowPrecisions holds the significant bits of the formats BF16, FP16 and FP32.
var narrowPrecisions = []int{8, 11, 24}

func isFloat(n json.Number) bool { return strings.ContainsAny(string(n), ".eE") }

func sameCountMin(source, local []client.Value) bool {
	counters := countersIn(source[1].Text)
	return sameReply(source[0], local[0]) && counters != nil && bytes.Equal(counters, countersIn(local[1].Text))
}

// countersIn returns the counters in the payload of a count-min sketch, or nil if it is not one. The payloads
// themselves differ in their compression and version.
func countersIn(payload []byte) []byte {
	d := codec.NewPayloadDecoder(payload, 0, false)
	if d.Byte() != codec.TypeModule || codec.ModuleName(d.Length()) != typeCountMin {
		return nil
	}
	for range 3 { // the width, the depth and the total
		d.ModuleNumber()
	}
	counters := d.ModuleText()
	if d.Err() != nil {
		return nil
	}
	return counters
}

// sameTopK ignores the order of the items, which is unspecified if their counts are equal.
func sameTopK(source, local []client.Value) bool {
	return sameTopKParameters(source[0], local[0]) &&
		maps.EqualFunc(replyFields(source[1]), replyFields(local[1]), sameReply)
}

// sameTopKParameters compares two replies to TOPK.INFO.
func sameTopKParameters(source, local client.Value) bool {
	return sameFields(source, local, "k", "width", "depth") &&
		replyFloat(replyFields(source)["decay"]) == replyFloat(replyFields(local)["decay"])
}

// sameTDigest compares what compression leaves unchanged. The centroids can differ, because Redis compresses a digest
// whenever a client reads it, and does not replicate that.
func sameTDigest(source, local []client.Value) bool {
	return observations(source[0]) == observations(local[0]) && sameDistribution(source, local)
}

// hasLostObservation reports whether two t-digests differ only in that the source counts one more observation. If
// RedisBloom saves and loads a digest with one observation, it loses the centroid but keeps the count.
func hasLostObservation(source, local []client.Value) bool {
	return observations(source[0]) == observations(local[0])+1 && sameDistribution(source, local)
}

// observations returns the count in a reply to TDIGEST.INFO.
func observations(info client.Value) int64 { return replyInt(replyFields(info)["Observations"]) }

// sameDistribution compares the compression, the extremes and the mean of two t-digests.
func sameDistribution(source, local []client.Value) bool {
	low, high, mean := replyFloat(source[1]), replyFloat(source[2]), replyFloat(source[3])
	if observations(source[0]) == 1 { // RedisBloom reports NaN as the mean of one observation.
		mean = low
	}
	// An empty digest replies with NaN, which cmp.Compare considers equal to itself.
	return sameFields(source[0], local[0], "Compression") &&
		cmp.Compare(low, replyFloat(local[1])) == 0 && cmp.Compare(high, replyFloat(local[2])) == 0 &&
		(sameReply(source[3], local[3]) || math.Abs(mean-replyFloat(local[3])) <= meanTolerance*max(-low, high))
}

// replyFloat returns the number in a reply, or 0 if the reply is not a number.
func replyFloat(v client.Value) float64 {
	x, _ := strconv.ParseFloat(string(v.Text), 64)
	return x
}
