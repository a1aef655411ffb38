// Package work lets the caller of a long computation interrupt it and limit its memory. The computation is ordinary
// sequential code that reports its progress to a Budget.
package work

// Slice is the work between two pauses. A unit of work takes about 50 ns, so a slice takes about 200 µs.
const Slice = 4000

// Supervisor decides whether a computation may continue. An error from either method ends the computation, which must
// return that error.
type Supervisor interface {
	// Pause is called after each slice. It may release the locks that the computation runs under for a moment.
	Pause() error
	// Reserve is called before the computation allocates memory that it keeps until it ends.
	Reserve(bytes int) error
}

// Budget counts the work of one computation. It is not safe for concurrent use. A nil Budget is unlimited.
type Budget struct {
	Supervisor Supervisor
	profile    *Profile
	spent      int // since the last pause
}

// Spend counts units of work, and pauses if they complete a slice. Shared structures can change during a pause, so the
// caller must not hold an iterator over one.
func (b *Budget) Spend(units int) error {
	if b == nil {
		return nil
	}
	b.spent += units
	if b.spent < Slice {
		return nil
	}
	b.spent = 0
	return b.Supervisor.Pause()
}

// Reserve counts bytes of working memory, and fails if the computation may not have them.
func (b *Budget) Reserve(bytes int) error {
	if b == nil {
		return nil
	}
	return b.Supervisor.Reserve(bytes)
}

// Peak charges a Budget for memory that comes and goes. A budget cannot take memory back, so it is charged the largest
// size so far.
type Peak struct{ reserved int }

// Reach reports the current size in bytes.
func (p *Peak) Reach(b *Budget, bytes int) error {
	growth := bytes - p.reserved
	if growth <= 0 {
		return nil
	}
	p.reserved = bytes
	return b.Reserve(growth)
}
