package console

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// maxReplyText is the size at which a formatted reply is truncated. Indentation can make the text far larger than the
// reply itself.
const maxReplyText = 8 << 20

const truncatedNote = "\n(the rest is too large for the console; use redis-cli)"

// formatCLI formats a reply the way redis-cli displays it.
func formatCLI(v client.Value) string {
	var b strings.Builder
	writeCLI(&b, &v, "")
	if b.Len() > maxReplyText {
		return b.String()[:maxReplyText] + truncatedNote
	}
	return b.String()
}

// writeCLI appends v to b, and stops once b is longer than maxReplyText.
func writeCLI(b *strings.Builder, v *client.Value, indent string) {
	if v.Nil || len(v.Elems) == 0 {
		b.WriteString(scalarText(v))
		return
	}
	width := len(strconv.Itoa(len(v.Elems)))
	childIndent := indent + strings.Repeat(" ", width+2)
	for i := 0; i < len(v.Elems) && b.Len() <= maxReplyText; i++ {
		if i > 0 {
			b.WriteByte('\n')
			b.WriteString(indent)
		}
		fmt.Fprintf(b, "%*d) ", width, i+1)
		writeCLI(b, &v.Elems[i], childIndent)
	}
}

// scalarText formats a value that has no elements.
func scalarText(v *client.Value) string {
	switch {
	case v.Nil || v.Kind == client.Null:
		return "(nil)"
	case v.IsAggregate():
		return "(empty array)"
	case v.Kind == client.Error || v.Kind == client.BlobError:
		return "(error) " + string(v.Text)
	case v.Kind == client.Int:
		return "(integer) " + string(v.Text)
	case v.Kind == client.Simple || v.Kind == client.Verbatim || strings.Contains(string(v.Text), "\r\n"):
		return string(v.Text)
	}
	return strconv.Quote(string(v.Text))
}
