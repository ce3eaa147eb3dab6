/** Redaction leaves names, model IDs, hyperparameters and log lines unchanged. The samples are synthetic. */
import { expect, test } from 'vitest'
import { withoutSecrets } from '../../lib/record/secrets.ts'

const MODELS =
  `resnet50-lr0.1 ResNet-50/ImageNet BertForSequenceClassification resnet50imagenet1k Llama2ChatInstruct7B
  meta-llama/Llama-3.1-8B-Instruct vit_base_patch16_224 efficientnetb4noisystudent mistral7binstruct
  Qwen/Qwen2.5-0.5B stable-diffusion-xl-base-1.0 wav2vec2-large-960h GPT2LMHeadModel google/flan-t5-xxl
  RandomForestClassifier HistGradientBoostingRegressor distilbertbaseuncased whisper-large-v3 yolov8n-seg
  unet3d_brats2021_fold0 sentence-transformers/all-MiniLM-L6-v2 deberta-v3-large mobilenet_v3_small
  ConvNextForImageClassification t5-small-finetuned-xsum swin_tiny_patch4_window7_224 dinov2_vitl14
  AutoModelForCausalLM pythia-1.4b-deduped mixtral-8x7b clip-vit-large-patch14-336 bge-large-en-v1.5`.split(
    /\s+/,
  )

const NAMES = `%|basic %|Basic % baseline|a basic %, seed 3|hf_%|sk-%|sk-learn-%|pypi-%|nvapi-%|npm_%|gsk_%
  |token-%|%-no-auth|secret-sauce %|key frames %|second pass %|%_token_dropout0.1|%/checkpoint-1200
  |login-prediction %|ablation: % (bf16)`
const LINES = `Loading % from https://huggingface.co/%/resolve/main/config.json
  |saved to s3://lab-models/%/step=1200/model.pt
  |Some weights of % were not initialized: ['encoder.layer.0.attention.self.key.weight']
  |Using pad_token, but it is not set in %|Setting pad_token_id to eos_token_id:50256 for %
  |%: 1532.4 tokens/s, 12.5 ms/token|Missing key %|Unexpected key(s) in %: "fc.bias"
  |forward pass of % took 0.31 s|[rank 3] epoch 2/10 % loss=0.4312 pass@1=0.37
  |python train.py --model % --max-new-tokens 128|docker://nvcr.io/lab/%:24.01
  |http://localhost:6006/#scalars&run=%|git@github.com:lab/%.git|Special tokens have been added to %
  |Namespace(model='%', cond_token='learnable', sort_key='length', use_auth_token=False)|KeyError: '%'
  |signature of % changed|file:///data/%/img@2x.png|cache_key=% hit|mask token: [MASK] in %
  |the basic idea of % is simple|tokenizer=% num_tokens=3e9`
const PARAMETERS = `model model_name_or_path tokenizer cond_token style_token memory_token domain_token
  sort_key monitor_key cache_key text_key label_key forward_pass special_tokens
  init_token summary_token teacher resume_from group_key image_key class_token pooling
  query_key signature_fn latent_token`.split(/\s+/)
const WORDS = [
  'learnable',
  'class_embedding',
  'mean_pooling',
  'startofsummary',
  '<|endoftext|>',
  'sinusoidal',
]

test('more than 2,000 ordinary texts and hyperparameters are unchanged', () => {
  const forms = `${NAMES}|${LINES}`.split('|').map((form) => form.trim())
  const texts = forms.flatMap((form) => MODELS.map((model) => form.replaceAll('%', model)))
  const configs = PARAMETERS.flatMap((name) =>
    [...WORDS, ...(name.endsWith('_token') ? [] : MODELS)].map((value) => ({ [name]: value })),
  )
  const all = [...texts, ...configs]
  expect(all.length).toBeGreaterThan(2000)
  expect(all.filter((one) => JSON.stringify(withoutSecrets(one)) !== JSON.stringify(one))).toEqual([])
})

test.each([
  ['https://api.telegram.org/bot%/sendMessage', `123456789:${'Ab3_'.repeat(9)}`],
  ['https://lab.webhook.office.com/webhookb2/%', 'a1b2c3d4-0000@e5f6a7b8/IncomingWebhook/0123456789abcdef'],
  ['postgres://%@db/runs', 'ada:12/ab'],
  ['https://%@host/runs', 'ada:/a:b'],
  ['sent Basic % to the proxy', btoa('ada:correct horse')],
  ['%', `hf_${'Model'.repeat(6)}Name`],
])('%s loses its secret', (form, secret) => {
  expect(withoutSecrets(form.replace('%', secret))).toBe(form.replace('%', '***'))
})
