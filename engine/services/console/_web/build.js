// Builds the console into ../dist. With --check, it only verifies that ../dist is up to date.
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gunzipSync, gzipSync } from 'node:zlib'
import { buildSync } from 'esbuild'

const dist = '../dist'
const gzippedBytesMax = 300_000

function build() {
  const { outputFiles } = buildSync({
    entryPoints: { app: 'src/main.tsx' },
    outdir: dist,
    write: false,
    bundle: true,
    minify: true,
    format: 'esm',
    target: ['chrome114', 'firefox125', 'safari17'],
    loader: { '.woff2': 'file' },
    assetNames: '[name]',
    legalComments: 'none',
  })
  const files = new Map(outputFiles.map((file) => [basename(file.path), Buffer.from(file.contents)]))
  for (const name of ['index.html', 'setup.html', 'icon.svg']) files.set(name, readFileSync(`src/${name}`))
  const { dependencies } = JSON.parse(readFileSync('package.json', 'utf8'))
  const licenses = Object.entries(dependencies).map(
    ([name, version]) => `${name} ${version}\n\n${readFileSync(`node_modules/${name}/LICENSE`)}`,
  )
  return files.set('licenses.txt', Buffer.from(licenses.join(`\n${'-'.repeat(80)}\n\n`)))
}

// Contents are compared after decompression, because versions of zlib compress differently.
function isCurrent(name, content) {
  try {
    return gunzipSync(readFileSync(`${dist}/${name}.gz`)).equals(content)
  } catch {
    return false
  }
}

process.chdir(fileURLToPath(new URL('.', import.meta.url)))
mkdirSync(dist, { recursive: true })
const files = build()
const outdated = [...files].filter(([name, content]) => !isCurrent(name, content)).map(([name]) => name)
const extra = readdirSync(dist).filter((name) => !name.endsWith('.gz') || !files.has(name.slice(0, -3)))
if (!process.argv.includes('--check')) {
  for (const name of outdated) writeFileSync(`${dist}/${name}.gz`, gzipSync(files.get(name), { level: 9 }))
  for (const name of extra) rmSync(`${dist}/${name}`)
} else if (outdated.length + extra.length > 0) {
  console.error(`The committed bundle differs from its source (${[...outdated, ...extra].join(', ')}). Run: make console`)
  process.exit(1)
}
const size = readdirSync(dist).reduce((sum, name) => sum + readFileSync(`${dist}/${name}`).length, 0)
console.log(`The bundle has ${size} bytes gzipped; the limit is ${gzippedBytesMax}.`)
process.exit(size > gzippedBytesMax ? 1 : 0)
