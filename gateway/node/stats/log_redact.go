package stats

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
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
	caller, _ := runtime.CallersFrames([]uintptr{r.PC}).Next()
	if !strings.HasPrefix(caller.Function, "github.com/troupedb/troupe/") &&
		!strings.HasPrefix(caller.Function, "main.") {
		return HiddenValue + " caller=" + caller.Function
	}
	text := strconv.Quote(r.Message)
	for _, a := range attrs {
		value := a.Value.String()
		if !slices.Contains(shownAttrs, a.Key) && !slices.Contains(shownMessages, r.Message) {
			value = redactAttr(a)
		}
		if strings.ContainsAny(value, " \n") {
			value = strconv.Quote(value)
		}
		text += " " + a.Key + "=" + value
	}
	return text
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
