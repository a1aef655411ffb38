package archive

import (
	"strings"
	"testing"
)

func TestForgedUndoIsInvalid(t *testing.T) {
	for _, u := range []Undo{
		{Swaps: []uint8{1}}, {Slots: "1 --replace"}, {Libraries: "f\n"}, {Node: Endpoint{Host: "$(id)"}},
		{Databases: make([]uint8, 17)}, {Slots: strings.Repeat("1,", maxUndoBytes)},
	} {
		if u.Valid() {
			t.Errorf("%+v is valid", u)
		}
	}
}
