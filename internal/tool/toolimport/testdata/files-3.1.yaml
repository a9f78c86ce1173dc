openapi: 3.1.0
info: {title: Files, version: "1"}
servers: [{url: "https://files.example"}]
security: [{bearer: []}]
paths:
  /folders:
    get:
      operationId: find
      parameters:
        - {name: commas, in: query, required: true, explode: false, schema: {$ref: "#/components/schemas/Pair"}}
        - {name: pipes, in: query, style: pipeDelimited, schema: {$ref: "#/components/schemas/Pair"}}
        - {name: spaces, in: query, style: spaceDelimited, schema: {$ref: "#/components/schemas/Pair"}}
        - {name: deep, in: query, style: deepObject, explode: true, schema: {$ref: "#/components/schemas/Range"}}
        - {name: flat, in: query, required: true, schema: {$ref: "#/components/schemas/Range"}}
        - {name: a/b~c, in: query, schema: {type: [string, "null"]}}
        - {name: X-Pair, in: header, schema: {$ref: "#/components/schemas/Pair"}}
    delete:
      operationId: prune
      parameters:
        - {name: size, in: query, content: {application/json: {schema: {$ref: "#/components/schemas/Range"}}}}
    post:
      operationId: create
      requestBody: {$ref: "#/components/requestBodies/Folder"}
    put:
      operationId: limit
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [name]
              properties:
                name: {type: string}
                size: {$ref: "#/components/schemas/Range"}
            encoding: {size: {style: deepObject, explode: true}}
    patch:
      operationId: label
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              properties:
                data: {}
                sizes: {type: array, items: {$ref: "#/components/schemas/Range"}}
components:
  securitySchemes:
    bearer: {type: http, scheme: bearer}
  requestBodies:
    Folder:
      required: true
      content:
        application/vnd.api+json: {schema: {$ref: "#/components/schemas/Folder"}}
        application/xml: {}
  schemas:
    Pair: {type: array, minItems: 2, items: {type: integer}}
    Range: {type: object, required: [from], properties: {from: {type: integer, exclusiveMinimum: 10}}}
    Name: {type: string}
    Folder:
      type: object
      required: [kind]
      properties:
        kind: {const: folder}
        name: {$ref: "#/components/schemas/Name", maxLength: 3}
        owner: {type: array, prefixItems: [{type: integer}, {type: boolean}], items: false}
        children: {type: array, items: {$ref: "#/components/schemas/Folder"}}
