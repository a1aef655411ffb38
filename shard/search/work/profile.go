package work

import "time"

// Clock is a monotonic clock.
type Clock interface{ Elapsed() time.Duration }

// Profile divides the time of a computation among its stages. The time of a stage includes its pauses, but not that of
// the stages that it calls.
type Profile struct {
	Clock  Clock
	Stages []*Stage // in the order of their creation

	running *Stage // nil between stages
	since   time.Duration
}

// Stage is one step of a computation.
type Stage struct {
	Name    string
	Time    time.Duration
	Results int
}

// SetProfile makes the computation report to p, which may be nil, and returns the previous profile.
func (b *Budget) SetProfile(p *Profile) (previous *Profile) {
	previous, b.profile = b.profile, p
	return previous
}

// Profile returns nil unless the computation is being profiled.
func (b *Budget) Profile() *Profile {
	if b == nil {
		return nil
	}
	return b.profile
}

// Span is an interval during which a stage runs. Spans must nest, but need not end after an error.
type Span struct {
	profile *Profile
	caller  *Stage
}

// Begin starts a span of the named stage, if the computation is being profiled.
func (b *Budget) Begin(name string) Span {
	if p := b.Profile(); p != nil {
		return p.Begin(p.Stage(name))
	}
	return Span{}
}

// Stage returns the first stage with a name, and creates it if there is none.
func (p *Profile) Stage(name string) *Stage {
	for _, s := range p.Stages {
		if s.Name == name {
			return s
		}
	}
	return p.NewStage(name)
}

// NewStage adds a stage, even if another has the same name.
func (p *Profile) NewStage(name string) *Stage {
	s := &Stage{Name: name}
	p.Stages = append(p.Stages, s)
	return s
}

// Begin starts a span of a stage.
func (p *Profile) Begin(s *Stage) Span {
	span := Span{p, p.running}
	p.switchTo(s, 0)
	return span
}

// End ends a span that has produced the given number of results.
func (s Span) End(results int) {
	if s.profile != nil {
		s.profile.switchTo(s.caller, results)
	}
}

func (p *Profile) switchTo(next *Stage, results int) {
	now := p.Clock.Elapsed()
	if p.running != nil {
		p.running.Time += now - p.since
		p.running.Results += results
	}
	p.running, p.since = next, now
}
