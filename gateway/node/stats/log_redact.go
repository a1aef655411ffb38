package stats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"log/slog"
	"net"
	"os"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

// shownAttrs lists the log attributes whose text is always a name of a node, an address, a path or a constant.
var shownAttrs = strings.Fields(`action actor addr address alert at change client dir directory downstream file from
	kind master missing modified name node nodes outcome part peer placement_reason primary remote replica replicas
	restore_to setting severity source status stop_with to transaction`)

// messageAttrs lists the log attributes that hold a message, whose fixed phrases are shown.
var messageAttrs = []string{"error", "reason"}

// shownMessages lists the log messages whose attributes are all shown, because their errors and details describe only
// the state of the cluster.
var shownMessages = []string{
	"handshake with node failed", "not joining local node", "removing replica from in-sync set", "shards rebalanced",
	"waiting to join the cluster",
}

// redactRecord returns the message and attributes of a log record, without any text that could come from a client or
// hold a secret. Troupe's own messages are constants, but a library may format anything into its message.
func redactRecord(r *slog.Record, attrs []slog.Attr) string {
	if caller := foreignCaller(r); caller != "" {
		return HiddenValue + " caller=" + caller
	}
	text := strconv.Quote(r.Message)
	for _, a := range attrs {
		value := shownValue(r.Message, a)
		if strings.ContainsAny(value, " \n") {
			value = strconv.Quote(value)
		}
		text += " " + a.Key + "=" + value
	}
	return text
}

// foreignCaller returns the function that has logged a record, or "" if it is one of Troupe's own.
func foreignCaller(r *slog.Record) string {
	caller, _ := runtime.CallersFrames([]uintptr{r.PC}).Next()
	name := caller.Function
	if strings.HasPrefix(name, "github.com/troupedb/troupe/") || strings.HasPrefix(name, "main.") {
		return ""
	}
	return cmp.Or(name, "unknown")
}

// shownValue returns what may be shown of an attribute of the given message.
func shownValue(message string, a slog.Attr) string {
	if slices.Contains(shownAttrs, a.Key) || slices.Contains(shownMessages, message) {
		return a.Value.String()
	}
	return redactAttr(a)
}

// HideUserData returns a handler that passes records to next without any text that LogLine.Redacted would hide.
func HideUserData(next slog.Handler) slog.Handler { return redactingHandler{next} }

type redactingHandler struct{ slog.Handler }

func (h redactingHandler) Handle(ctx context.Context, r slog.Record) error {
	redacted := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	if caller := foreignCaller(&r); caller != "" {
		redacted.Message = HiddenValue
		redacted.Add("caller", caller)
	} else {
		redacted.AddAttrs(redactAttrs(r.Message, r.Attrs)...)
	}
	return h.Handler.Handle(ctx, redacted)
}

func (h redactingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return redactingHandler{h.Handler.WithAttrs(redactAttrs("", slices.Values(attrs)))}
}

func (h redactingHandler) WithGroup(name string) slog.Handler {
	return redactingHandler{h.Handler.WithGroup(name)}
}

// redactAttrs applies shownValue to attributes. Those that it leaves unchanged keep their types.
func redactAttrs(message string, attrs iter.Seq[slog.Attr]) (redacted []slog.Attr) {
	for a := range attrs {
		if text := shownValue(message, a); text != a.Value.String() {
			a.Value = slog.StringValue(text)
		}
		redacted = append(redacted, a)
	}
	return redacted
}

// callArguments matches the arguments of the calls in a stack trace. They are machine words, which can hold data.
var callArguments = regexp.MustCompile(`(?m)\([^()\n]*\)$`)

// redactAttr returns what may be shown of an attribute that no list allows.
func redactAttr(a slog.Attr) string {
	if err, ok := a.Value.Any().(error); ok {
		return redactError(err)
	}
	switch kind, v := a.Value.Kind(), reflect.ValueOf(a.Value.Any()); {
	case kind == slog.KindString && a.Key == "stack":
		return callArguments.ReplaceAllString(a.Value.String(), "(...)")
	case kind == slog.KindString && slices.Contains(messageAttrs, a.Key):
		return RedactMessage(truncate(a.Value.String()))
	case kind == slog.KindBool, kind == slog.KindTime, v.CanInt(), v.CanUint(), v.CanFloat():
		return a.Value.String()
	}
	return HiddenValue
}

// shownErrors lists errors whose text is a constant.
var shownErrors = []error{
	context.Canceled, context.DeadlineExceeded, os.ErrDeadlineExceeded, net.ErrClosed, io.ErrUnexpectedEOF,
}

// redactError returns only the fixed phrases of err, because any other part may quote a key, a value or a URL.
func redactError(err error) string {
	if runtimeErr, ok := errors.AsType[runtime.Error](err); ok {
		return runtimeErr.Error()
	}
	text := RedactMessage(truncate(err.Error()))
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		if before, ok := strings.CutSuffix(text, HiddenValue+": "+pathErr.Err.Error()); ok {
			return fmt.Sprintf("%s%s: %s: %v", before, HiddenValue, pathErr.Op, pathErr.Err)
		}
	}
	if errors.Is(err, io.EOF) { // A single word is not a phrase.
		return text + ": EOF"
	}
	return text
}
