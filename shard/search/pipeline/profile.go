package pipeline

// profile returns a stream that reports to a new stage of the budget's profile, or the same stream if there is none.
func (r *run) profile(name string, rows stream) stream {
	p := r.Budget.Profile()
	if p == nil {
		return rows
	}
	stage := p.NewStage(name)
	return func() (Row, error) {
		defer p.Begin(stage).End(0)
		row, err := rows()
		if row != nil {
			stage.Results++
		}
		return row, err
	}
}

func (*load) profileName() string         { return "Loader" }
func (*apply) profileName() string        { return "Projector" }
func (*filter) profileName() string       { return "Filter" }
func (*grouping) profileName() string     { return "Grouper" }
func (normalization) profileName() string { return "Score Max Normalizer" }

func (a *arrangement) profileName() string {
	if len(a.order) > 0 {
		return "Sorter"
	}
	return "Pager/Limiter"
}
