// Package jsonfilter evaluates the expressions of VSIM's FILTER option on JSON objects, for example:
//
//	.year >= 1980 and (.genre in ["action", "drama"] or not .restricted)
//
// An operand is a number, a string in single or double quotes, null, a list of numbers and strings, or a selector. A
// selector names a member of the outermost object. From the loosest to the tightest, the operators are:
//
//	or ||
//	and &&
//	== != < <= > >= in
//	+ -
//	* / %
//	** (which groups from the right)
//	not !
//
// An object never matches if it lacks a selected member, or if that member is itself an object. JSON's true and false
// are the numbers 1 and 0. Two strings are equal if they have the same bytes, and null equals only itself. All other
// comparisons and all arithmetic convert their operands to numbers, where anything but a numeric string becomes 0. The
// operator "in" looks for an element of a list, or for a part of a string.
//
// These rules were determined by experiments with Redis 8.8. So were two surprising ones: a backslash in a string
// literal stays in the string, and \u in JSON stands for the letter u.
package jsonfilter
