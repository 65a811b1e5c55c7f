// Uses a schema registry through franz-go's sr, and prints what it finds.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/sr"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	ctx := context.Background()
	client := must(sr.NewClient(sr.URLs(os.Args[1])))
	first := must(client.CreateSchema(ctx, "go-value", sr.Schema{Schema: `"int"`}))
	second := must(client.CreateSchema(ctx, "go-value", sr.Schema{Schema: `"long"`}))
	fmt.Println(first.Version, second.Version, must(client.SchemaByID(ctx, second.ID)).Schema)
	fmt.Println(must(client.LookupSchema(ctx, "go-value", sr.Schema{Schema: `"int"`})).Version)
	fmt.Println(must(client.CheckCompatibility(ctx, "go-value", -1, sr.Schema{Schema: `"string"`})).Is)
	set := client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull}, "go-value")[0]
	fmt.Println(must(set.Level, set.Err), client.Compatibility(ctx, "go-value")[0].Level, client.Mode(ctx)[0].Mode)

	base := sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message Base {}`}
	must(client.CreateSchema(ctx, "go-base", base))
	outer := must(client.CreateSchema(ctx, "go-outer", sr.Schema{
		Type:       sr.TypeProtobuf,
		Schema:     `syntax = "proto3"; import "base.proto"; message Outer { Base base = 1; }`,
		References: []sr.SchemaReference{{Name: "base.proto", Subject: "go-base", Version: 1}},
	}))
	fmt.Println(outer.Type, must(client.SchemaReferences(ctx, "go-base", 1))[0].Subject)

	fmt.Println(must(client.DeleteSubject(ctx, "go-value", sr.SoftDelete)))
	fmt.Println(len(must(client.Schemas(sr.WithParams(ctx, sr.ShowDeleted), "go-value"))))
	fmt.Println(must(client.DeleteSubject(ctx, "go-value", sr.HardDelete)))
	_, err := client.SchemaByVersion(ctx, "go-value", 1)
	var refusal *sr.ResponseError
	fmt.Println(errors.As(err, &refusal), refusal.ErrorCode)
}
