// Adds 1 to a counter exactly once, and prints it. The arguments are the URLs of the nodes.
package main

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

var client = http.Client{Timeout: 6 * time.Second}

// attempt returns the body of a successful answer, or says whether another attempt may help.
func attempt(request *http.Request) (body []byte, retry bool, err error) {
	response, err := client.Do(request)
	if err != nil {
		return nil, true, err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil {
		return nil, true, err
	}
	if status := response.StatusCode; status != http.StatusOK {
		retry = status == 408 || status == 429 || status == 503 || status == 504
		return nil, retry, fmt.Errorf("%s: %s", response.Status, body)
	}
	return body, false, nil
}

func call(nodes []string, method, path, body string) ([]byte, error) {
	key := make([]byte, 16)
	if _, err := rand.Read(key); err != nil {
		return nil, err
	}
	deadline := time.Now().Add(30 * time.Second)
	for i := 0; ; i++ {
		request, err := http.NewRequest(method, nodes[i%len(nodes)]+path, strings.NewReader(body))
		if err != nil {
			return nil, err
		}
		if method != "GET" {
			request.Header.Set("Idempotency-Key", hex.EncodeToString(key))
		}
		answer, retry, err := attempt(request)
		if !retry || time.Now().After(deadline) {
			return answer, err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func main() {
	nodes := os.Args[1:]
	if _, err := call(nodes, "POST", "/v1/txn", `{"then":[{"add":"visits","by":1}]}`); err != nil {
		log.Fatal(err)
	}
	visits, err := call(nodes, "GET", "/v1/kv/visits?raw", "")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(string(visits))
}
