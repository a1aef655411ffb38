package expr

import (
	"math"
	"strings"
	"time"
	"unicode"

	"github.com/itchyny/timefmt-go"
)

const (
	day = 24 * time.Hour
	// maxSeconds limits a timestamp to the years that fit in 32 bits.
	maxSeconds = 6.7e16
	// maxTimeBytes limits a formatted time and its format.
	maxTimeBytes = 1023
)

// timeOf converts Unix seconds to a time in UTC.
func timeOf(v Value) (t time.Time, ok bool) {
	seconds, ok := v.Float()
	return time.Unix(int64(seconds), 0).UTC(), ok && math.Abs(seconds) <= maxSeconds
}

// calendar returns a function of a timestamp, whose result is null before 1970.
func calendar(f func(time.Time) int) *function {
	return unary(func(v Value) Value {
		t, ok := timeOf(v)
		if seconds, _ := v.Float(); !ok || seconds < 0 {
			return Null()
		}
		return integer(f(t))
	})
}

func startOf(period time.Duration) *function {
	return calendar(func(t time.Time) int { return int(t.Truncate(period).Unix()) })
}

func formatTime(args []Value) (Value, error) {
	err := requireKind(KindText, "time", args, 1)
	t, ok := timeOf(args[0])
	layout := optional(args, 1, "%FT%TZ")
	if err != nil || !ok || len(layout) > maxTimeBytes || paddedBytes(layout) > maxTimeBytes {
		return Null(), err
	}
	text := timefmt.Format(t, layout)
	if text == "" || len(text) > maxTimeBytes {
		return Null(), nil
	}
	return Text(text), nil
}

// paddedBytes returns the sum of the field widths in a layout, such as the 1024 of "%1024Y".
func paddedBytes(layout string) (sum int) {
	for {
		_, directive, found := strings.Cut(layout, "%")
		if !found {
			return sum
		}
		rest, width := strings.TrimLeft(directive, "-_^#0123456789"), 0
		for _, c := range directive[:len(directive)-len(rest)] {
			if unicode.IsDigit(c) {
				width = min(10*width+int(c-'0'), maxTimeBytes+1)
			}
		}
		sum, layout = sum+width, strings.TrimPrefix(rest, "%")
	}
}

func parseTime(args []Value) (Value, error) {
	err := requireKind(KindText, "parsetime", args, 0)
	if err != nil || max(len(args[0].text), len(args[1].text)) > maxTimeBytes {
		return Null(), err
	}
	t, err := timefmt.ParseInLocation(args[0].text, args[1].text, time.UTC) // Parse would use the node's zone for %Z.
	if err != nil {
		return Null(), nil
	}
	return Number(float64(t.Unix())), nil
}
