// Package stores tests two small example stores, which show how to test your own system with coup.
package stores
