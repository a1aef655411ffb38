package cli

import (
	"bufio"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestBlockedLogDoesNotBlockCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		log, began := slog.New(NewQueuedHandler(slog.NewTextHandler(w, nil))), time.Now()
		for i := range maxQueuedRecords + 3 {
			log.With("number", i).Info("event")
		}
		if waited := time.Since(began); waited != maxLogWait {
			t.Errorf("the callers have waited for %v", waited)
		}
		lines := bufio.NewScanner(r)
		for i := range maxQueuedRecords {
			if !lines.Scan() || !strings.HasSuffix(lines.Text(), fmt.Sprint("number=", i)) {
				t.Fatalf("line %d is %q", i, lines.Text())
			}
		}
		if !lines.Scan() || !strings.HasSuffix(lines.Text(), "count=3") {
			t.Errorf("the last line is %q", lines.Text())
		}
	})
}
