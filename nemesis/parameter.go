package nemesis

import (
	"cmp"
	"fmt"
)

// A Parameter parses and formats the value of a fault. The zero Parameter means that the fault takes no value.
type Parameter[T comparable] struct {
	Meaning string
	Wrong   string // describes an invalid value; the default is "not " + meaning
	Show    func(T) string
	Set     func(now T, value string) (next T, ok bool)
}

// Value returns the Value of a fault whose parameter is currently now. A zero now means that each injection picks a
// random value. with builds the fault for another value.
func (d Parameter[T]) Value(now T, with func(T) Fault) Value {
	v := Value{Meaning: d.Meaning, With: func(text string) (Fault, error) {
		next, ok := d.Set(now, text)
		if !ok {
			return Fault{}, fmt.Errorf("%q is %s", text, cmp.Or(d.Wrong, "not "+d.Meaning))
		}
		return with(next), nil
	}}
	if drawn := *new(T); now != drawn {
		v.Now = d.Show(now)
	}
	return v
}
