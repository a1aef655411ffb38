package main

import (
	"errors"
	"strings"
)

// yesNo is a boolean flag that accepts yes and no, like a Redis directive.
type yesNo bool

func (v *yesNo) String() string {
	if *v {
		return "yes"
	}
	return "no"
}

func (v *yesNo) Set(text string) error {
	if text = strings.ToLower(text); text != "yes" && text != "no" {
		return errors.New("expected yes or no")
	}
	*v = text == "yes"
	return nil
}

func (*yesNo) Type() string { return "yes" }
