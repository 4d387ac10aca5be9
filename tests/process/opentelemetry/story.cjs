// node story.cjs COLLECTOR NODE...: begins a trace with OpenTelemetry's SDK and asks each node
// within it. It is the collector of both, and reads all spans by OpenTelemetry's own schema.
const assert = require('node:assert/strict');
const { once } = require('node:events');
const { createServer } = require('node:http');
const { json } = require('node:stream/consumers');
const api = require('@opentelemetry/api');
const { AsyncLocalStorageContextManager } = require('@opentelemetry/context-async-hooks');
const { W3CTraceContextPropagator } = require('@opentelemetry/core');
const { OTLPTraceExporter } = require('@opentelemetry/exporter-trace-otlp-http');
const { SimpleSpanProcessor, TracerProvider } = require('@opentelemetry/sdk-trace');
// This is the last release of @opentelemetry/otlp-transformer with the schema of traces.
const { proto } = require('otlp-schema/build/src/generated/root').opentelemetry;

const [collector, ...nodes] = process.argv.slice(2);
const Schema = proto.collector.trace.v1.ExportTraceServiceRequest;
const { Span, Status } = proto.trace.v1;

// The schema drops a field that it does not know, and changes a value of the wrong type. So a body
// fits if it comes back the same through protobuf. Hex ids survive being taken for base64.
function assertFitsSchema(body) {
  const message = Schema.decode(Schema.encode(Schema.fromObject(body)).finish());
  assert.equal(Schema.verify(message), null);
  const withoutEmptyLists = value => JSON.parse(JSON.stringify(value,
    (_, member) => Array.isArray(member) && member.length === 0 ? undefined : member));
  assert.deepEqual(Schema.toObject(message, { longs: String, bytes: String }),
    withoutEmptyLists(body));
}

const attribute = (owner, name) => owner.attributes.find(({ key }) => key === name)?.value;
const spans = [];
const server = createServer(async (request, response) => {
  const body = await json(request);
  for (const { resource, scopeSpans } of body.resourceSpans) {
    if (attribute(resource, 'service.name').stringValue === 'cairn') assertFitsSchema(body);
    spans.push(...scopeSpans.flatMap(scope => scope.spans));
  }
  response.end('{}');
  server.emit('spans');
});

/** Asks within a span of the SDK until it gets this status. Returns the node's span below it. */
async function ask(url, status, request) {
  for (;;) {
    const span = api.trace.getTracer('shop').startSpan('ask', { kind: api.SpanKind.CLIENT });
    const headers = { ...request.headers };
    api.propagation.inject(api.trace.setSpan(api.context.active(), span), headers);
    const response = await fetch(url, { ...request, headers });
    await response.text();
    span.end();
    if (response.status !== status) continue;
    const below = () => spans.find(one => one.parentSpanId === span.spanContext().spanId);
    while (!below()) await once(server, 'spans');
    return below();
  }
}

async function checkout(root) {
  const then = Array.from({ length: 64 }, (_, i) => ({ put: `order/${i}`, value: 'tea' }));
  for (const node of nodes) {
    const txn = await ask(`${node}/v1/txn`, 200,
      { method: 'POST', body: JSON.stringify({ then }) });
    assert.deepEqual([txn.name, txn.kind], ['txn', Span.SpanKind.SPAN_KIND_SERVER]);
    await ask(`${node}/v1/kv/order/1`, 200, {});
    const refused = await ask(`${node}/v1/kv/order/1`, 412,
      { method: 'PUT', headers: { 'If-None-Match': '*' } });
    assert.equal(refused.status.code, Status.StatusCode.STATUS_CODE_ERROR);
  }
  root.end();
  return root.spanContext().traceId;
}

async function main() {
  for (const span of [{ trace_id: '0000' }, { startTimeUnixNano: 'now' }, { kind: 9 }]) {
    assert.throws(() => assertFitsSchema({ resourceSpans: [{ scopeSpans: [{ spans: [span] }] }] }));
  }
  await once(server.listen(new URL(collector).port, '127.0.0.1'), 'listening');
  const exporter = new OTLPTraceExporter({ url: collector });
  const provider = new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] });
  api.context.setGlobalContextManager(new AsyncLocalStorageContextManager());
  api.propagation.setGlobalPropagator(new W3CTraceContextPropagator());
  api.trace.setGlobalTracerProvider(provider);
  const traceId = await api.trace.getTracer('shop').startActiveSpan('checkout', checkout);
  await provider.shutdown();

  const ids = new Set(spans.map(span => span.spanId));
  assert.ok(spans.every(span => span.traceId === traceId && api.isValidSpanId(span.spanId)));
  const roots = spans.filter(span => !ids.has(span.parentSpanId));
  assert.deepEqual(roots.map(span => span.name), ['checkout']);
  for (const name of ['prepare', 'decide', 'forward', 'serve', 'log', 'ack', 'commit', 'read']) {
    assert.ok(spans.some(span => span.name === name), name);
  }
  console.log(`one trace of ${spans.length} spans`);
  server.close().closeAllConnections();
}

main();
