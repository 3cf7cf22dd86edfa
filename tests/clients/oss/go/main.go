// Lets the tests call Alibaba's two SDKs for Go: `driver SDK ENDPOINT REGION`.
//
// SDK is `1-v1` or `1-v4` for aliyun-oss-go-sdk with that signature, or `2` for alibabacloud-oss-go-sdk-v2.
// The keys are in OSS_ACCESS_KEY_ID and OSS_ACCESS_KEY_SECRET. The driver answers each line of JSON with one line.
package main

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"reflect"
	"strings"
)

// A call of one method of an SDK.
type call struct {
	// The bucket of a method of SDK 1 that works on objects.
	Bucket    string
	Method    string
	Arguments []json.RawMessage
	// Options of SDK 1: the names of their functions, each with its arguments.
	Options map[string][]json.RawMessage
}

type failure struct {
	Status  int
	Code    string
	Message string
}

type sdk interface {
	perform(call) []reflect.Value
	describe(error) failure
}

func main() {
	name, endpoint, region := os.Args[1], os.Args[2], os.Args[3]
	var client sdk
	if signature, isFirst := strings.CutPrefix(name, "1-"); isFirst {
		client = newFirst(endpoint, region, signature)
	} else {
		client = newSecond(endpoint, region)
	}
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var next call
		must(input.Decode(&next))
		results := client.perform(next)
		answer := map[string]any{"result": results[0].Interface()}
		if err, failed := results[len(results)-1].Interface().(error); failed {
			answer = map[string]any{"error": client.describe(err)}
		}
		must(json.NewEncoder(os.Stdout).Encode(answer))
	}
}

// Decodes arguments into the types of a function's parameters. Adds a context, and makes a reader of a string.
func decode(function reflect.Value, arguments []json.RawMessage) []reflect.Value {
	var values []reflect.Value
	if function.Type().In(0) == reflect.TypeFor[context.Context]() {
		values = append(values, reflect.ValueOf(context.Background()))
	}
	for _, argument := range arguments {
		value := reflect.New(function.Type().In(len(values)))
		if reader, isReader := value.Interface().(*io.Reader); isReader {
			var text string
			must(json.Unmarshal(argument, &text))
			*reader = strings.NewReader(text)
		} else {
			decoder := json.NewDecoder(strings.NewReader(string(argument)))
			decoder.DisallowUnknownFields()
			must(decoder.Decode(value.Interface()))
		}
		values = append(values, value.Elem())
	}
	return values
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
