// Package num parses and formats numbers exactly as Redis 8.8 does.
//
// Redis exposes three kinds of numbers to clients:
//
//   - Integers (INCR, list and set encodings): ParseInt, AppendInt and IntLen.
//   - Doubles (scores, coordinates): ParseFloat and AppendDouble.
//   - Long doubles (INCRBYFLOAT, HINCRBYFLOAT): LongDouble, the x87 80-bit format, whose 64-bit mantissa determines the
//     digits that a client reads back.
//
// Parsers are strict and reject any input that is not a number in its entirety. All functions are pure and do not
// depend on the locale or on the machine's floating-point unit.
package num
