//go:build unix

package nodecmd

import (
	"cmp"
	"log/slog"
	"log/syslog"
	"os/exec"
	"strings"
	"syscall"

	"github.com/troupedb/troupe/cmd/server"
)

// detach makes the child start a new session, without a controlling terminal.
func detach(cmd *exec.Cmd) { cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} }

var facilities = map[string]syslog.Priority{
	"user": syslog.LOG_USER, "local0": syslog.LOG_LOCAL0, "local1": syslog.LOG_LOCAL1, "local2": syslog.LOG_LOCAL2,
	"local3": syslog.LOG_LOCAL3,
	"local4": syslog.LOG_LOCAL4, "local5": syslog.LOG_LOCAL5, "local6": syslog.LOG_LOCAL6, "local7": syslog.LOG_LOCAL7,
}

// openSyslog returns a handler that logs to syslog.
func openSyslog(cfg *server.Config) (slog.Handler, error) {
	facility := facilities[strings.ToLower(cmp.Or(cfg.Settings["syslog-facility"], "local0"))]
	w, err := syslog.New(facility|syslog.LOG_NOTICE, cmp.Or(cfg.Settings["syslog-ident"], "redis"))
	if err != nil {
		return nil, err
	}
	return slog.NewTextHandler(syslogWriter{w}, &slog.HandlerOptions{Level: cfg.Level}), nil
}

// syslogWriter forwards the output of a slog.TextHandler to syslog, and maps each line's level to a syslog severity.
type syslogWriter struct{ w *syslog.Writer }

func (l syslogWriter) Write(b []byte) (int, error) {
	_, line, _ := strings.Cut(string(b), "level=") // syslog adds its own timestamp
	switch level, text, _ := strings.Cut(line, " "); level {
	case "ERROR":
		return len(b), l.w.Err(text)
	case "WARN":
		return len(b), l.w.Warning(text)
	case "INFO":
		return len(b), l.w.Notice(text)
	default:
		return len(b), l.w.Debug(text)
	}
}
