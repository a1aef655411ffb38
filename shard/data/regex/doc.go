// Package regex matches the regular expressions of ARGREP. They are POSIX extended regular expressions over bytes, with
// these additions:
//
//	Syntax               Meaning
//	\d \s \w \D \S \W    a digit, a space, a byte of a word, and their complements
//	\a \e \f \n \r \t    control characters
//	\xHH \x{H…}          the byte with the given code
//	\b \B \< \>          a word boundary, no word boundary, the start of a word, the end of a word
//	\Q…\E                literal text
//	(?:…) (?#…)          a group, a comment
//	(?i) (?-i) (?i:…)    ignore the case of ASCII letters, or do not; the option n makes "." exclude a newline
//	*? +? ?? {m,n}?      lazy repetition, which matches the same strings as greedy repetition
//
// The dialect and its errors were determined by experiments with Redis 8.8. They include some corner cases: a
// repetition operator without an operand repeats the empty string, a backslash in brackets is an ordinary byte, and \b
// matches at both ends of any string. Backreferences and approximate matching are not supported.
//
// The standard library's package regexp does not fit, because it matches UTF-8, lacks \< and \>, and cannot be stopped
// when an expression is too expensive. Here, an expression is compiled to a nondeterministic automaton, from which the
// states of a deterministic one are built on demand. Matching usually takes one table lookup per byte. All other work
// is charged to a budget.
package regex
