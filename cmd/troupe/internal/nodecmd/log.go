package nodecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// openLog sets up the node's logger. If there is a log file, messages printed for the user are copied to it. With the
// JSON format and no log file, those messages are logged instead of printed.
func openLog(cmd *cobra.Command, cfg *server.Config, child bool) error {
	out, file := cmd.ErrOrStderr(), logFile(cfg.Settings["logfile"])
	if file != "" {
		f, err := file.open()
		if err != nil {
			return fmt.Errorf("--logfile: %w", err)
		}
		if err := cmp.Or(debug.SetCrashOutput(f, debug.CrashOptions{}), f.Close()); err != nil {
			return fmt.Errorf("--logfile: %w", err)
		}
		out = file
	}
	handler, json := terminal.LogHandler(out, cfg.Level, child), strings.EqualFold(cfg.Settings["log-format"], "json")
	if json {
		handler = slog.NewJSONHandler(out, &slog.HandlerOptions{Level: cfg.Level})
	}
	if file != "" {
		cmd.SetOut(io.MultiWriter(logLines{handler}, cmd.OutOrStdout()))
	} else if json {
		cmd.SetOut(logLines{handler})
	}
	if strings.EqualFold(cfg.Settings["syslog-enabled"], "yes") {
		if system, err := openSyslog(cfg); err != nil { // as in Redis, this is not fatal
			slog.New(handler).Warn("cannot connect to syslog; syslog-enabled has no effect", "error", err)
		} else {
			handler = slog.NewMultiHandler(handler, system)
		}
	}
	handler = cli.NewQueuedHandler(handler)
	if strings.EqualFold(cfg.Settings["hide-user-data-from-log"], "yes") {
		handler = stats.HideUserData(handler)
	}
	cfg.Logger = slog.New(handler)
	return nil
}

// logFile is the path of a log file. As in Redis, the file is reopened for each write, so logrotate needs no signal.
type logFile string

func (l logFile) open() (*os.File, error) {
	return os.OpenFile(string(l), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o640)
}

func (l logFile) Write(b []byte) (int, error) {
	f, err := l.open()
	if err != nil {
		return os.Stderr.Write(b)
	}
	n, err := f.Write(b)
	return n, cmp.Or(err, f.Close())
}

// logLines is a writer that logs each line, regardless of the log level.
type logLines struct{ slog.Handler }

func (l logLines) Write(b []byte) (int, error) {
	for line := range strings.Lines(string(b)) {
		if err := l.Handle(context.Background(),
			slog.NewRecord(time.Now(), slog.LevelInfo, strings.TrimSpace(line), 0)); err != nil {
			return 0, err
		}
	}
	return len(b), nil
}
