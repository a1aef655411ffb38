package report

import "fmt"

// Watch holds the per-second results of a --watch-latency run, which applies a steady load during an event such as a
// node join.
type Watch struct {
	Workloads []string `json:"workloads"`
	Clients   int      `json:"clients"`
	Pipeline  int      `json:"pipeline"`
	// Rate is the target rate in requests per second, or 0 if the load was unthrottled.
	Rate int `json:"rate,omitempty"`
	// DriverCores is the number of cores that the load driver used.
	DriverCores float64       `json:"driver_cores,omitempty"`
	Seconds     []WatchSecond `json:"seconds"`
	// Total covers the whole load. Its At field is the time at which the load ended.
	Total WatchSecond `json:"total"`
	// ErrorTexts holds the first few distinct errors.
	ErrorTexts []string `json:"error_texts,omitempty"`
}

// WatchSecond holds the results of one second of a steady load. A request counts in the second in which its reply
// arrived. Its latency is measured from its scheduled time, to avoid coordinated omission: a stall also counts against
// the requests that could not be sent during it.
type WatchSecond struct {
	At        float64 `json:"at"` // seconds since the load started
	Requests  int64   `json:"requests"`
	P50Micros float64 `json:"p50_us"`
	P99Micros float64 `json:"p99_us"`
	MaxMicros float64 `json:"max_us"`
	Errors    int64   `json:"errors"` // error replies, and requests lost with their connection
	Misses    int64   `json:"misses"` // reads that missed a key that had been written
	// Unsent is set only in the total. It counts scheduled requests that were never sent, because earlier replies were
	// late.
	Unsent int64 `json:"unsent,omitempty"`
}

// WatchHeader returns the column headings for the lines of a Watch.
func WatchHeader() string {
	return watchCells("second", "ops", "p50 ms", "p99 ms", "max ms", "errors", "misses")
}

// Line formats the second as a table row under WatchHeader.
func (s WatchSecond) Line() string {
	return watchCells(formatFixed(s.At, 1), formatCount(float64(s.Requests)), formatFixed(s.P50Micros/1000, 3),
		formatFixed(s.P99Micros/1000, 3),
		formatFixed(s.MaxMicros/1000, 3), fmt.Sprint(s.Errors), fmt.Sprint(s.Misses))
}

func watchCells(at, requests, p50, p99, highest, errs, misses string) string {
	return fmt.Sprintf("%7s  %11s  %9s  %9s  %9s  %7s  %7s", at, requests, p50, p99, highest, errs, misses)
}

// summaryLines returns the summary that follows the per-second lines, which were printed during the run.
func (w *Watch) summaryLines() []string {
	lines := []string{w.Total.Line() + "  total"}
	if w.Total.Unsent > 0 {
		lines = append(lines, fmt.Sprintf("%d scheduled requests were not sent, because the servers did not keep up "+
			"with --rate", w.Total.Unsent))
	}
	for _, e := range w.ErrorTexts {
		lines = append(lines, "error: "+e)
	}
	return lines
}
