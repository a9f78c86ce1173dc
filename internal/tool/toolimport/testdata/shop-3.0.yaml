openapi: 3.0.3
info: {title: Shop, version: "1"}
servers:
  - url: https://{region}.shop.example/v1
    variables: {region: {default: eu}}
security: [{client: [orders]}]
paths:
  /orders:
    get:
      operationId: search
      security: [{header: [], query: []}]
      parameters:
        - {name: since, in: query, required: true, schema: {type: string, format: date}}
        - {name: status, in: query, schema: {type: array, items: {type: string, enum: [open, paid]}}}
        - {name: page, in: query, schema: {type: integer, minimum: 1}}
      responses: &ok {"200": {description: OK}}
  /orders/{id}/refunds:
    parameters:
      - {name: id, in: path, required: true, schema: {$ref: "#/components/schemas/ID"}}
    post:
      operationId: refund
      summary: <p>Refund an order.</p>
      parameters:
        - {name: Prefer, in: header, schema: {type: string}}
      requestBody:
        content:
          application/json:
            schema:
              type: object
              required: [id, amount]
              properties:
                id: {$ref: "#/components/schemas/ID"}
                amount: {$ref: "#/components/schemas/Money"}
                fee: {$ref: "#/components/schemas/Money"}
                note: {type: string, nullable: true, description: "Shown to the payer, as in a café."}
      responses: *ok
    put:
      security: [{cookie: []}]
      responses: *ok
  /messages:
    post:
      operationId: message
      security: [{digest: []}, {basic: []}]
      requestBody:
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [To]
              properties:
                To: {type: string, pattern: '^\+[0-9]{8}$'}
                Media: {type: array, items: {type: string, format: uri}}
                Urgent: {type: boolean}
      responses: *ok
components:
  securitySchemes:
    client: {type: oauth2, flows: {clientCredentials: {tokenUrl: /token, scopes: {orders: Orders}}}}
    basic: {type: http, scheme: basic}
    digest: {type: http, scheme: digest}
    header: {type: apiKey, in: header, name: X-Key}
    query: {type: apiKey, in: query, name: key}
    cookie: {type: apiKey, in: cookie, name: session}
  schemas:
    ID: {type: string, readOnly: true}
    Money: {type: number, minimum: 0, exclusiveMinimum: true}
