package vfs

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestResyncReportsProgress(t *testing.T) {
	path, data := filepath.Join(t.TempDir(), "file"), bytes.Repeat([]byte("abcde"), resyncChunkBytes/2)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	for result, want := range map[error]int{nil: len(data), context.Canceled: resyncChunkBytes} {
		total := 0
		err := OS{}.Resync(path, func(bytes int64) error {
			total += int(bytes)
			return result
		})
		if !errors.Is(err, result) || total != want {
			t.Errorf("got %v after %d bytes, want %v after %d", err, total, result, want)
		}
		if after, _ := os.ReadFile(path); !bytes.Equal(after, data) {
			t.Error("the file has changed")
		}
	}
}
