package record_test

import (
	"errors"
	"fmt"
	"log"

	"coup/raftnode/wire/record"
)

// One function declares the fields for both encoding and decoding. An undeclared field is an error.
func ExampleOf() {
	type vote struct {
		Term      uint64
		Candidate string
	}
	format := record.Of(func(c *record.Coder, v *vote) {
		record.Int(c, 1, &v.Term)
		record.Text(c, 2, &v.Candidate)
	}, func(vote) error { return nil })

	encoded, err := format.Write(nil, vote{Term: 7, Candidate: "n2"})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("% x\n", encoded)
	fmt.Println(format.Read(encoded))

	_, err = format.Read(append(encoded, 3<<3, 1)) // field 3 with the value 1
	fmt.Println(errors.Is(err, record.ErrMalformed))
	// Output:
	// 08 07 12 02 6e 32
	// {7 n2} <nil>
	// true
}
