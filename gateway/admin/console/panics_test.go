package console

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestPanicIsReported(t *testing.T) {
	var log strings.Builder
	broken := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("injected panic") })
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
	reportPanics(slog.New(slog.NewTextHandler(&log, nil)), broken).ServeHTTP(w, r)
	if w.Code != http.StatusInternalServerError || !strings.Contains(log.String(), "injected panic") {
		t.Errorf("the status is %d, and the log has %q", w.Code, &log)
	}
}
