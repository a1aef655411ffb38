package reply

import "testing"

func TestSkipValue(t *testing.T) {
	for _, v := range []string{"+OK\r\n", "$-1\r\n", "*-1\r\n", "_\r\n", "*2\r\n*1\r\n$1\r\na\r\n:1\r\n",
		"%1\r\n+a\r\n*0\r\n", "=5\r\ntxt:a\r\n"} {
		if got := SkipValue([]byte(v + ":7\r\n")); string(got) != ":7\r\n" {
			t.Errorf("after skipping %q, the rest is %q", v, got)
		}
	}
}
