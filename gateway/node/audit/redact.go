package audit

import (
	"slices"
	"strings"
)

const redacted = "(redacted)"

// RedactURL removes the credentials and the query from text if it is a URL. It does not parse the URL, because a parser
// would take a part of a password that is not escaped for the host or the path.
func RedactURL(text string) string {
	scheme, rest, isURL := strings.Cut(text, "://")
	if !isURL {
		return text
	}
	at, query := strings.LastIndexByte(rest, '@'), strings.IndexAny(rest, "?#")
	if query >= 0 && query < at { // Either of the two characters may be a part of a secret.
		return scheme + "://" + redacted
	}
	if query >= 0 {
		rest = rest[:query+1] + redacted
	}
	if at >= 0 {
		rest = redacted + rest[at:]
	}
	return scheme + "://" + rest
}

// ruleKeywords lists the ACL rules that have no prefix.
var ruleKeywords = []string{
	"", "on", "off", "reset", "nopass", "resetpass", "sanitize-payload", "skip-sanitize-payload", "clearselectors",
	"allkeys", "resetkeys", "allchannels", "resetchannels", "allcommands", "nocommands", "alldbs",
}

// RedactRule removes the password or hash from an argument of ACL SETUSER. It also removes an argument that is not a
// rule, because that may be a password whose prefix was forgotten.
func RedactRule(arg string) string {
	if strings.IndexAny(arg, "><#!") == 0 {
		return arg[:1] + redacted
	}
	for rule := range strings.FieldsSeq(arg) { // A selector can have several rules.
		rule = strings.Trim(rule, "()")
		if strings.IndexAny(rule, "+-~%&") != 0 && !slices.Contains(ruleKeywords, strings.ToLower(rule)) {
			return redacted
		}
	}
	return arg
}
