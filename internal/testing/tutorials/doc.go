// Package tutorials has only tests. They follow the pages in docs/tutorials step by step, as a reader would.
//
// A fenced block with file=NAME after its language is saved under that name, or applied to that file if the language is
// diff. In a console block, each line that starts with "$ " is run by the shell. If the output that the page shows has
// a verdict, the command must print the same verdict; otherwise it must succeed.
package tutorials
