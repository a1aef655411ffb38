package drive

import (
	"testing"

	"github.com/troupedb/troupe/bench/reaper"
)

func TestMain(m *testing.M) {
	reaper.Start()
	m.Run()
}
