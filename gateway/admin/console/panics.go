package console

import (
	"log/slog"
	"net/http"
	"runtime/debug"
)

// reportPanics logs a panic of next and responds with an error. The HTTP server would only close the connection, and
// its own log is at the debug level, because any client can fill it.
func reportPanics(log *slog.Logger, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			if p := recover(); p != nil {
				log.Error("console request panicked", "route", r.Pattern, "panic", p, "stack", string(debug.Stack()))
				http.Error(w, "Internal error. The node's log has the details.", http.StatusInternalServerError)
			}
		}()
		next.ServeHTTP(w, r)
	})
}
