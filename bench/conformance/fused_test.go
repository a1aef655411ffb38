//go:build qemu

package conformance

import (
	"debug/elf"
	"debug/gosym"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
)

const module = "github.com/troupedb/troupe/"

// mayFuse lists the prefixes of the source files whose results may depend on the processor.
var mayFuse = []string{
	// These compute statistics, timeouts and the like.
	module + "bench/", module + "gateway/admin/", module + "gateway/node/stats/", "net/http/", "runtime/",
	"github.com/HdrHistogram/", "github.com/dustin/go-humanize", "github.com/hashicorp/", "github.com/prometheus/",
	"go.yaml.in/",
	// An estimate can change the compressed bytes, but not their meaning.
	"github.com/klauspost/compress",
	// Only the parser is used.
	"github.com/peterstace/simplefeatures",
	// docs/compatibility.md lists the results that depend on these.
	"math/", "github.com/golang/geo", "github.com/paulmach/orb",
}

// TestNoFusedMultiplyAdd inspects the arm64 binary. There, the compiler turns x*y + z into one instruction that does
// not round the product, even across statements and inlined calls. Replies and stored values
// would then differ from those on amd64.
func TestNoFusedMultiplyAdd(t *testing.T) {
	script, err := target.ARM64.Build()
	if err != nil {
		t.Fatal(err)
	}
	explicit := 0
	for at := range fusedLines(t, strings.TrimSuffix(script, ".sh")) {
		switch {
		case slices.ContainsFunc(mayFuse, func(prefix string) bool { return strings.HasPrefix(at.file, prefix) }):
		case !strings.HasPrefix(at.file, module):
			t.Errorf("%s:%d has a fused multiply-add; add it to mayFuse if no result depends on it", at.file, at.number)
		case strings.Contains(at.text(t), "math.FMA("):
			explicit++
		default:
			t.Errorf("%s:%d has a fused multiply-add; write the product as float64(x*y)", at.file, at.number)
		}
	}
	if explicit == 0 {
		t.Error("the search has missed the calls of math.FMA")
	}
}

// A sourceLine is a position in a binary that was built with -trimpath.
type sourceLine struct {
	file   string
	number int
}

// text returns a line of this module.
func (l sourceLine) text(t *testing.T) string {
	source, err := os.ReadFile(filepath.Join("..", "..", strings.TrimPrefix(l.file, module)))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(string(source), "\n")[l.number-1]
}

// fusedLines returns the lines for which an arm64 binary has FMADD, FMSUB, FNMADD or FNMSUB.
func fusedLines(t *testing.T, path string) map[sourceLine]bool {
	const instructionBytes, fusedOpcode = 4, 0x1f // The opcode is the highest byte.
	file, err := elf.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	start := file.Section(".text").Addr
	code, codeErr := file.Section(".text").Data()
	positions, positionsErr := file.Section(".gopclntab").Data()
	table, err := gosym.NewTable(nil, gosym.NewLineTable(positions, start))
	if err := errors.Join(codeErr, positionsErr, err); err != nil {
		t.Fatal(err)
	}
	lines := map[sourceLine]bool{}
	for i := 0; i < len(code); i += instructionBytes {
		if binary.LittleEndian.Uint32(code[i:])>>24 == fusedOpcode {
			name, number, _ := table.PCToLine(start + uint64(i))
			lines[sourceLine{name, number}] = true
		}
	}
	return lines
}
