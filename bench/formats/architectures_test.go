//go:build qemu

package formats

import (
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
)

func TestFilesLoadOnOtherArchitecture(t *testing.T) {
	native, err := target.Native.Build()
	must(t, err)
	arm64, err := target.ARM64.Build()
	must(t, err)
	for name, c := range map[string]struct{ writer, reader Binary }{
		"to arm64":   {Binary(native), Binary(arm64)},
		"from arm64": {Binary(arm64), Binary(native)},
	} {
		t.Run(name, func(t *testing.T) {
			fixture := t.TempDir()
			c.writer.Write(t, fixture)
			c.reader.CheckDirectory(t, fixture)
			c.reader.CheckArchive(t, fixture)
		})
	}
}
